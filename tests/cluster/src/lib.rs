//! Tests of real processes, usually three nodes each: elections, deaths and stops, commands,
//! identity, damaged state, and whole operations, such as drains and pauses during partitions and
//! restarts, failback, each criterion of preference, witnesses and even sizes. They are in
//! `tests/cluster`, the test bed is the crate `harness`. Run them with `--test-threads=6`, as
//! `tests/run` does: each starts six processes or more.
