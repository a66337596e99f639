//! A record in PostgreSQL, by the example program of the manual.

use std::io::Write;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::*;
use crate::keepalived::write_script;

/// A running PostgreSQL, and the program for it that is an example of the manual.
struct Postgres {
    running: Running,
    psql: PathBuf,
    database: String,
    example: PathBuf,
}

impl Postgres {
    /// Runs some SQL, and returns the rows if it succeeds.
    fn ask(&self, sql: &str) -> Option<String> {
        let mut command = Command::new(&self.psql);
        command.args(["-XqAt", "-v", "ON_ERROR_STOP=1", "-c", sql, &self.database]);
        let output = command.output().expect("it can be run");
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }

    /// Lets the example read the record, and returns its exit status.
    fn read(&self) -> Option<i32> {
        let mut command = Command::new(&self.example);
        let mut process =
            command.args(["web", "read"]).stdout(Stdio::null()).spawn().expect("it can be run");
        until("the end of the example", || process.try_wait().expect("our own child")).code()
    }

    /// Lets the example replace the record, and returns its exit status.
    fn swap(&self, version: &str, content: &str) -> Option<i32> {
        let input = self.running.path().join("input");
        fs::write(&input, content).expect("our own directory");
        let mut command = Command::new(&self.example);
        command.args(["web", "swap", version]).stdin(File::open(input).expect("our own file"));
        let mut process = command.stdout(Stdio::null()).spawn().expect("it can be run");
        until("the end of the example", || process.try_wait().expect("our own child")).code()
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // After SIGKILL its shared memory would stay. With SIGQUIT it ends within five seconds.
        let process = &mut self.running.process;
        if kill(Pid::from_raw(process.id().cast_signed()), Signal::SIGQUIT).is_ok() {
            drop(process.wait());
        }
    }
}

fn start_postgres() -> Option<Postgres> {
    let (initdb, postgres, psql) = (program("initdb")?, program("postgres")?, program("psql")?);
    let (directory, [address]) = (directory(), free());
    let data = directory.path().join("data");
    let mut command = Command::new(initdb);
    command.args(["--username=boss", "--auth=trust", "--no-locale", "--encoding=UTF8", "-D"]);
    let made = command.arg(&data).output().expect("it can be run");
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let mut command = Command::new(postgres);
    command.args(["-h", "127.0.0.1", "-c", "unix_socket_directories=", "-p"]);
    command.arg(address.port().to_string()).arg("-D").arg(data);
    let running = Running::start(&mut command, directory);
    let database = format!("host=127.0.0.1 port={} dbname=postgres user=boss", address.port());
    let postgres = Postgres { example: running.path().join("example"), running, psql, database };

    let example = crosscheck::text("etc/examples/store-postgresql");
    // The commands in its opening comment.
    let comment = example.lines().skip_while(|line| !line.contains("CREATE SEQUENCE"));
    let tables: Vec<_> = comment.map_while(|line| line.strip_prefix("#     ")).collect();
    until("a database with the tables", || postgres.ask(&tables.join("\n")));

    let usual = "host=db.example.net dbname=boss user=boss connect_timeout=3";
    let mut script = example.clone();
    let psql = format!(" {} -", postgres.psql.display());
    for (from, to) in [(usual, &postgres.database), (" psql -", &psql)] {
        assert!(script.contains(from), "{from} is not in {script}");
        script = script.replace(from, to);
    }
    write_script(&postgres.example, &script);
    Some(postgres)
}

#[test]
fn a_record_can_be_in_postgresql() {
    let Some(postgres) = start_postgres() else { return };
    let address = format!("run:{} web", postgres.example.display());
    keeps_its_word(postgres.running.path(), &address, None);
}

#[test]
fn postgresql_gets_only_durable_writes_with_a_content() {
    let Some(postgres) = start_postgres() else { return };
    let careless = "ALTER ROLE boss SET synchronous_commit = off;
        ALTER TABLE boss_record ADD CHECK (current_setting('synchronous_commit') = 'on')";
    postgres.ask(careless).expect("valid SQL");
    assert_eq!(postgres.swap("", "text"), Some(0));
    assert_eq!(postgres.swap("1", ""), Some(2));
    assert_eq!(postgres.swap("1", "other"), Some(0));
}

/// After an upgrade of the C library, PostgreSQL warns each client of its collation.
#[test]
fn a_warning_of_postgresql_does_not_turn_an_answer_into_an_error() {
    let Some(postgres) = start_postgres() else { return };
    postgres.ask("ALTER ROLE boss SET client_min_messages = debug5").expect("valid SQL");
    let read = || {
        let output = Command::new(&postgres.example).args(["web", "read"]).output();
        let output = output.expect("it can be run");
        (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    assert_eq!(read(), (Some(1), String::new()));
    postgres.ask("DROP TABLE boss_record").expect("valid SQL");
    let (code, said) = read();
    assert!(code == Some(2) && said.contains("\"boss_record\" does not exist"), "{said}");
}

/// A standby is such a database.
#[test]
fn a_postgresql_that_cannot_write_is_not_read() {
    let Some(postgres) = start_postgres() else { return };
    assert_eq!((postgres.swap("", "text"), postgres.read()), (Some(0), Some(0)));
    postgres.ask("ALTER ROLE boss SET default_transaction_read_only = on").expect("valid SQL");
    assert_eq!(postgres.read(), Some(2));
}

/// bossd kills a program that waits, but its session in the database would go on waiting.
#[test]
fn a_request_to_postgresql_does_not_wait_for_ever_behind_a_lock() {
    let Some(postgres) = start_postgres() else { return };
    assert_eq!(postgres.swap("", "text"), Some(0));
    let mut command = Command::new(&postgres.psql);
    command.args(["-Xq", &postgres.database]).stdin(Stdio::piped()).stdout(Stdio::null());
    let mut holder = command.spawn().expect("it can be run");
    let mut sql = holder.stdin.take().expect("a pipe");
    writeln!(sql, "BEGIN; SELECT FROM boss_record FOR UPDATE;").expect("it reads");
    until("a locked row", || {
        postgres.ask("SELECT FROM boss_record FOR UPDATE NOWAIT").is_none().then_some(())
    });
    assert_eq!(postgres.swap("1", "other"), Some(2));
    writeln!(sql, "LOCK boss_record;").expect("it reads");
    until("a read that gives up", || (postgres.read() == Some(2)).then_some(()));
    drop(sql);
    holder.wait().expect("our own child");
    assert_eq!(postgres.swap("1", "other"), Some(0));
}
