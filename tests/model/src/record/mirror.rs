//! The same state with the two servers exchanged. Both servers follow the same rules, so the search
//! needs only one of the two.

use super::state::{Holder, Name, Record, Request, Server, State};

impl State {
    pub(super) fn mirrored(&self) -> Self {
        let mut mirrored = Self {
            records: self.records.map(|it| it.map(record)),
            backup: self.backup.map(record),
            ahead: -self.ahead,
            committed: self.committed.mirrored(),
            ..*self
        };
        for name in Name::ALL {
            mirrored[name] = server(&self[name.other()]);
        }
        mirrored
    }
}

fn server(server: &Server) -> Server {
    Server {
        voted_for: server.voted_for.map(Name::other),
        document: server.document.mirrored(),
        requests: server.requests.map(|it| it.map(request)),
        ..*server
    }
}

fn request(request: Request) -> Request {
    Request { document: request.document.mirrored(), from: holder(request.from), ..request }
}

fn record(record: Record) -> Record {
    Record {
        voted_for: record.voted_for.map(Name::other),
        promise: record.promise.map(holder),
        document: record.document.mirrored(),
        is_rejected: [record.is_rejected[1], record.is_rejected[0]],
        ..record
    }
}

fn holder((name, is_wiped): Holder) -> Holder {
    (name.other(), is_wiped)
}
