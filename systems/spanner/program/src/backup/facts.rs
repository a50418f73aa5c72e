//! What a backup must know of a cluster besides its rows: how its timestamps relate to the time of
//! day, and the isolation level that its flags give to sessions.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_keys::Timestamp;

/// The key of a backup's last row, which has its [`Facts`]. It is after every key that a backup
/// reads from the map, and a restore does not load it.
pub const FACTS_KEY: Bytes = Bytes::from_static(b"\xff\xff\xff\xffthe facts");

/// The facts of a cluster, as one node knows them. Those of release 5 are the default.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Facts {
    /// The microseconds by which timestamps are ahead of the time of day.
    pub lead: i64,
    pub isolation: Option<DefaultIsolation>,
}

/// The isolation level of a session that chooses none.
#[derive(Clone, Serialize, Deserialize)]
pub struct DefaultIsolation {
    pub level: String,
    /// Whether `--default-transaction-isolation` names it.
    pub is_chosen: bool,
}

impl Facts {
    /// Returns the time of day of a recent timestamp, in microseconds since 1970.
    pub fn time_of_day(&self, at: Timestamp) -> u64 {
        at.0.saturating_sub_signed(self.lead)
    }

    /// Returns the last row of a backup.
    pub fn row(&self) -> (Bytes, Bytes) {
        (FACTS_KEY, postcard::to_vec(self).expect("The facts have an encoding.").into())
    }

    /// Returns the level of a backup, if the sessions of a target would get another one although
    /// nobody has asked for that.
    pub fn level_to_keep(&self, target: &Facts) -> Option<&str> {
        let own = self.isolation.as_ref()?;
        let other = target.isolation.as_ref()?;
        if other.is_chosen || other.level == own.level { None } else { Some(&own.level) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_encoding_of_the_facts_stays() {
        let facts: Facts = postcard::from_bytes(b"\x0e\x01\x0cserializable\x00").unwrap();
        assert_eq!(facts.time_of_day(Timestamp(10)), 3);
        assert_eq!(facts.isolation.unwrap().level, "serializable");
    }
}
