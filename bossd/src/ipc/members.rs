//! The members as the `members` hooks know them: the elector compiles the list, and the executor
//! finds what has changed.

use control::model::{Kind, Member, Presence};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedMember {
    pub name: String,
    /// Its kind and address.
    pub entry: String,
    pub is_boss: bool,
    pub presence: Presence,
}

/// How a kind of the election is sent.
#[derive(Serialize, Deserialize)]
#[serde(remote = "election::Kind")]
pub(super) enum KindDoc {
    Voter,
    Witness,
    Observer,
}

impl ListedMember {
    pub fn of(member: &Member) -> Self {
        let kind = match member.kind {
            Kind::Voter => "voter",
            Kind::Witness => "witness",
            Kind::Observer => "observer",
        };
        Self {
            name: member.name.clone(),
            entry: format!("{kind} at {}", member.address),
            is_boss: member.boss,
            presence: member.presence.unwrap_or(Presence::Lost),
        }
    }

    /// Returns the word for the hook.
    pub fn state(&self) -> &'static str {
        match self.presence {
            Presence::Connected if self.is_boss => "boss",
            presence => presence.as_str(),
        }
    }
}

/// Returns each difference between two lists as a sentence, except a new boss: hooks learn that
/// from other events.
pub fn changes(before: &[ListedMember], now: &[ListedMember]) -> Vec<String> {
    let find =
        |list: &[ListedMember], name: &str| list.iter().find(|member| member.name == name).cloned();
    let gone = before.iter().filter(|member| find(now, &member.name).is_none());
    let gone = gone.map(|member| format!("{} was removed", member.name));
    let others = now.iter().filter_map(|member| {
        let name = &member.name;
        let Some(known) = find(before, name) else { return Some(format!("{name} was added")) };
        if known.presence != member.presence {
            return Some(match member.presence {
                Presence::Connected => format!("{name} is connected"),
                Presence::Left => format!("{name} left"),
                Presence::Lost => format!("{name} was lost"),
            });
        }
        (known.entry != member.entry).then(|| format!("{name} is now {}", member.entry))
    });
    gone.chain(others).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(name: &str, presence: Presence) -> ListedMember {
        let (name, entry) = (name.to_owned(), "voter at 10.0.0.1:1".to_owned());
        ListedMember { name, entry, is_boss: false, presence }
    }

    #[test]
    fn every_change_of_the_members_is_told_but_not_a_new_boss() {
        use Presence::{Connected, Left, Lost};
        let before = ["alpha", "beta", "gamma", "delta"].map(|name| member(name, Connected));
        let mut now = before.to_vec();
        now[0].is_boss = true;
        assert_eq!(changes(&before, &now), Vec::<String>::new());
        assert_eq!(now[0].state(), "boss");
        now[0].entry = "witness at 10.0.0.1:1".to_owned();
        (now[1].presence, now[2].presence) = (Left, Lost);
        now[3] = member("epsilon", Lost);
        assert_eq!(
            changes(&before, &now),
            [
                "delta was removed",
                "alpha is now witness at 10.0.0.1:1",
                "beta left",
                "gamma was lost",
                "epsilon was added"
            ]
        );
        assert_eq!(changes(&now, &before)[2], "beta is connected");
    }
}
