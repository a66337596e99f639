//! A store on the network of a test, for the record that is the third vote of two servers. Its link
//! can be cut, while the hosts reach each other.

use std::net::{Ipv4Addr, TcpListener};
use std::ops::Deref;

use harness::store::StoreServer;

use crate::lan::{Lan, Space};

/// A running store. It derefs to the [`StoreServer`].
#[derive(Debug)]
pub struct RemoteStore {
    server: StoreServer,
    space: Space,
}

impl RemoteStore {
    pub fn start(lan: &Lan) -> Result<Self, String> {
        let space = lan.add_host("store", &[format!("{ADDRESS}/24")])?;
        let listener = space.within(|| TcpListener::bind((ADDRESS, PORT)))?;
        let listener = listener.map_err(|error| format!("no store: {error}"))?;
        Ok(Self { server: StoreServer::serve(listener), space })
    }

    /// Returns the address that [`StoreServer::address`] will return. A site needs it first.
    pub fn address_of(key: &str) -> String {
        format!("s3:http://{ADDRESS}:{PORT}/boss/{key}")
    }

    pub fn space(&self) -> &Space {
        &self.space
    }

    /// Cuts the link of the store, or restores it.
    pub fn set_link(&self, up: bool) -> Result<(), String> {
        let state = if up { "up" } else { "down" };
        self.space.ip(&format!("link set eth0 {state}\n"))
    }
}

impl Deref for RemoteStore {
    type Target = StoreServer;

    fn deref(&self) -> &StoreServer {
        &self.server
    }
}

const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 240);
const PORT: u16 = 9_000;
