//! What can be broken on purpose: a rule of the core ([`election::Mutant`]), or the shell around
//! it, which this crate simulates.

use election::Mutant;

macro_rules! shell {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A mistake of the shell.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum ShellMutant { $($(#[$doc])* $name,)* }

        impl ShellMutant {
            pub const ALL: &'static [Self] = &[$(Self::$name,)*];

            /// The name for `--mutant`.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$name => stringify!($name),)* }
            }
        }
    };
}

shell! {
    /// X2: the executor reads what an elector wrote before its end.
    ReadsOldChannel,
    /// X1: the fence window comes from a file in which it was extended, not from the committed
    /// claim.
    FenceFromFile,
    /// Section 3, "Which clock reading": the elector handles messages that arrived while it was
    /// stopped with the time that it read before.
    CachedNow,
    /// Section 3: a write counts as durable before it is on disk.
    SaysWrittenTooEarly,
    /// X2: a new elector is started, and told that the executor is idle, before the demote is over.
    StartsBeforeIdle,
    /// Section 8: a torn state file is replaced by the previous generation.
    TakesPreviousGeneration,
    /// M8: a node is not told that its state directory is outdated.
    TrustsBackup,
    /// N1: the store writes the record whatever the condition says.
    StoreIgnoresConditions,
    /// Section 6: the store loses a write that it has acknowledged.
    StoreForgets,
    /// Section 6: the store is restored from a backup.
    StoreIsRestored,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Broken {
    Nothing,
    Core(Mutant),
    Shell(ShellMutant),
}

impl Broken {
    pub fn all() -> impl Iterator<Item = Self> {
        let core = Mutant::ALL.iter().map(|mutant| Self::Core(*mutant));
        core.chain(ShellMutant::ALL.iter().map(|mutant| Self::Shell(*mutant)))
    }

    /// Returns whether only a cluster with a record in a store can notice it (N1 to N12).
    pub fn needs_store(self) -> bool {
        let is_rule = |rest: &str| rest.starts_with(|first: char| first.is_ascii_digit());
        self.name().starts_with("Store") || self.name().strip_prefix('N').is_some_and(is_rule)
    }

    /// Returns whether a pair ends with a link that stays cut. That phase would double the search for the
    /// other mutants.
    pub(crate) fn needs_lasting_cut(self) -> bool {
        self == Self::Nothing || self.name().starts_with("N11")
    }

    /// Returns whether some clusters end with restored backups.
    pub(crate) fn needs_backups(self) -> bool {
        matches!(self, Self::Nothing | Self::Shell(ShellMutant::TrustsBackup))
    }

    /// The name for `--mutant`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Nothing => "nothing",
            Self::Core(mutant) => mutant.name(),
            Self::Shell(mutant) => mutant.name(),
        }
    }

    pub(crate) fn core(self) -> Option<Mutant> {
        if let Self::Core(mutant) = self { Some(mutant) } else { None }
    }

    pub(crate) fn shell(self) -> Option<ShellMutant> {
        if let Self::Shell(mutant) = self { Some(mutant) } else { None }
    }
}
