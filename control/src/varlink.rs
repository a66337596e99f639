//! The Varlink framing: JSON messages that end with a NUL byte, calls in one direction and replies
//! in the other, and the errors that all Varlink services share. This module does no I/O: callers
//! push bytes in and take messages out. So the daemon (tokio) and the client (blocking) share the
//! code.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

/// The longest call that the daemon accepts, without its NUL. It must hold a cluster.toml of
/// [`crate::interface::MAX_TEXT`] bytes.
pub const MAX_MESSAGE: usize = 64 * 1024;

/// The longest reply. A status with hundreds of observers fits.
pub const MAX_REPLY: usize = 1024 * 1024;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Call {
    /// The full name, such as `io.boss.Cluster.GetStatus`.
    pub method: String,
    /// A JSON object.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub parameters: Value,
    /// The caller accepts several replies.
    #[serde(default, deserialize_with = "null_is_false", skip_serializing_if = "is_false")]
    pub more: bool,
    /// The caller expects no reply.
    #[serde(default, deserialize_with = "null_is_false", skip_serializing_if = "is_false")]
    pub oneway: bool,
    /// The caller wants to switch to another protocol, which no method here supports.
    #[serde(default, deserialize_with = "null_is_false", skip_serializing_if = "is_false")]
    pub upgrade: bool,
}

/// A reply or an error.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Reply {
    /// The parameters of the reply or of the error.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub parameters: Value,
    /// Another reply to the same call follows.
    #[serde(default, skip_serializing_if = "is_false")]
    pub continues: bool,
    /// The full name of the error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// Some clients send `null` for fields that are not set.
fn null_is_false<'de, D: Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

impl Call {
    /// Creates a call that expects one reply.
    pub fn new(method: &str, parameters: Value) -> Self {
        Self { method: method.to_owned(), parameters, more: false, oneway: false, upgrade: false }
    }
}

impl Reply {
    /// Creates the last or only reply to a call.
    pub fn last(parameters: Value) -> Self {
        Self { parameters, continues: false, error: None }
    }
}

/// An error reply.
#[derive(Clone, Debug, PartialEq)]
pub struct Fault {
    /// The full name, such as `org.varlink.service.MethodNotFound` or
    /// `io.boss.Cluster.NotPermitted`.
    pub name: String,
    /// A JSON object with the fields of the error.
    pub parameters: Value,
}

impl Fault {
    /// The service has no such interface.
    pub fn interface_not_found(interface: &str) -> Self {
        Self::of_service("InterfaceNotFound", json!({ "interface": interface }))
    }

    /// The interface has no such method.
    pub fn method_not_found(method: &str) -> Self {
        Self::of_service("MethodNotFound", json!({ "method": method }))
    }

    /// A parameter is missing, unknown or has the wrong type. `parameter` names it and the problem.
    pub fn invalid_parameter(parameter: &str) -> Self {
        Self::of_service("InvalidParameter", json!({ "parameter": parameter }))
    }

    fn of_service(name: &str, parameters: Value) -> Self {
        Self { name: format!("org.varlink.service.{name}"), parameters }
    }
}

impl From<Fault> for Reply {
    fn from(fault: Fault) -> Self {
        Self { parameters: fault.parameters, continues: false, error: Some(fault.name) }
    }
}

/// Why bytes are not a valid message.
#[derive(Debug, thiserror::Error)]
pub enum FrameError {
    /// There was no NUL within the size limit.
    #[error("a message is longer than {max} bytes")]
    TooLong {
        /// The limit in bytes.
        max: usize,
    },
    /// The bytes before the NUL are not a valid message.
    #[error("invalid Varlink message: {0}")]
    NotVarlink(#[from] serde_json::Error),
}

/// Splits a stream of bytes into messages. It buffers one message and the bytes read with it.
/// Longer messages are an error, so a peer cannot make the buffer grow.
#[derive(Debug)]
pub struct Decoder {
    buffer: Vec<u8>,
    /// The number of leading bytes that contain no NUL.
    searched: usize,
    max: usize,
}

impl Decoder {
    /// Creates a decoder for messages of at most `max` bytes.
    pub fn new(max: usize) -> Self {
        Self { buffer: Vec::new(), searched: 0, max }
    }

    /// Adds bytes. Take out all messages before you add more.
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns whether the buffer is empty.
    pub fn is_empty(&self) -> bool {
        self.buffer.is_empty()
    }

    /// Returns the next complete message without its NUL, or `None` if more bytes are needed.
    pub fn next_message(&mut self) -> Result<Option<Vec<u8>>, FrameError> {
        let nul = self.buffer[self.searched..].iter().position(|byte| *byte == 0);
        let end = nul.map_or(self.buffer.len(), |at| self.searched + at);
        if end > self.max {
            return Err(FrameError::TooLong { max: self.max });
        }
        if nul.is_none() {
            self.searched = end;
            return Ok(None);
        }
        let rest = self.buffer.split_off(end + 1);
        let mut message = std::mem::replace(&mut self.buffer, rest);
        message.truncate(end);
        self.searched = 0;
        Ok(Some(message))
    }
}

/// Encodes a message of at most `max` bytes, and adds a NUL. JSON escapes NUL inside strings, so
/// the one at the end is the only one.
pub fn encode<T: Serialize>(message: &T, max: usize) -> Result<Vec<u8>, FrameError> {
    let mut bytes = serde_json::to_vec(message)?;
    if bytes.len() > max {
        return Err(FrameError::TooLong { max });
    }
    bytes.push(0);
    Ok(bytes)
}

/// Parses the JSON of one message. The caller has already removed the final NUL byte.
pub fn decode<T: DeserializeOwned>(message: &[u8]) -> Result<T, FrameError> {
    Ok(serde_json::from_slice(message)?)
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands a reference")]
fn is_false(value: &bool) -> bool {
    !value
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(decoder: &mut Decoder) -> Vec<Vec<u8>> {
        std::iter::from_fn(|| decoder.next_message().expect("within the bound")).collect()
    }

    #[test]
    fn a_message_that_comes_byte_by_byte_is_one_message() {
        let call = Call::new("io.boss.Cluster.GetStatus", json!({ "a": "b\0c" }));
        let bytes = encode(&call, MAX_MESSAGE).expect("short");
        let mut decoder = Decoder::new(MAX_MESSAGE);
        for byte in &bytes[..bytes.len() - 1] {
            decoder.push(&[*byte]);
            assert!(decoder.next_message().expect("within the bound").is_none());
        }
        decoder.push(&[0]);
        let message = decoder.next_message().expect("within the bound").expect("whole");
        assert_eq!(decode::<Call>(&message).expect("a call"), call);
        assert!(all(&mut decoder).is_empty());
    }

    #[test]
    fn pipelined_messages_come_out_in_order_and_the_rest_waits() {
        let mut decoder = Decoder::new(16);
        decoder.push(b"one\0two\0\0thr");
        assert_eq!(all(&mut decoder), [b"one".to_vec(), b"two".to_vec(), b"".to_vec()]);
        decoder.push(b"ee\0");
        assert_eq!(all(&mut decoder), [b"three".to_vec()]);
    }

    #[test]
    fn a_message_may_be_as_long_as_the_bound_and_no_longer() {
        let mut decoder = Decoder::new(4);
        decoder.push(b"1234\x0012345\0");
        assert_eq!(decoder.next_message().expect("at the bound"), Some(b"1234".to_vec()));
        assert!(matches!(decoder.next_message(), Err(FrameError::TooLong { max: 4 })));

        let mut decoder = Decoder::new(4);
        decoder.push(b"1234");
        assert_eq!(decoder.next_message().expect("at the bound"), None);
        decoder.push(b"5");
        assert!(matches!(decoder.next_message(), Err(FrameError::TooLong { max: 4 })));

        assert!(matches!(encode(&"123", 4), Err(FrameError::TooLong { max: 4 })));
    }

    #[test]
    fn garbage_is_an_error_and_never_a_call() {
        for garbage in ["", "{", "[]", "{\"method\":7}", "{\"more\":true}", "\u{1}\u{2}"] {
            assert!(decode::<Call>(garbage.as_bytes()).is_err(), "{garbage:?}");
        }
        let deep = "[".repeat(10_000);
        assert!(decode::<Call>(format!("{{\"method\":\"a\",\"x\":{deep}").as_bytes()).is_err());
    }

    #[test]
    fn a_flag_that_is_null_is_not_set() {
        let text =
            br#"{"method":"a.B","parameters":null,"more":null,"oneway":null,"upgrade":null}"#;
        assert_eq!(decode::<Call>(text).expect("a call"), Call::new("a.B", Value::Null));
        assert!(decode::<Call>(br#"{"method":"a.B","more":true}"#).expect("a call").more);
        assert!(decode::<Call>(br#"{"method":"a.B","more":"yes"}"#).is_err());
    }

    #[test]
    fn default_values_are_omitted() {
        let call = encode(&Call::new("a.B", Value::Null), MAX_MESSAGE).expect("short");
        assert_eq!(call, b"{\"method\":\"a.B\"}\0");
        let reply = encode(&Reply::last(json!({})), MAX_REPLY).expect("short");
        assert_eq!(reply, b"{\"parameters\":{}}\0");
    }
}
