//! The ids of the event kinds: one for each transition, each alarm and the end of each alarm. They
//! are random and never change. packaging/systemd/boss.catalog explains each kind.

macro_rules! kinds {
    ($($(#[$doc:meta])+ $name:ident = $id:literal;)+) => {
        $($(#[$doc])+ pub const $name: &str = $id;)+

        /// All kinds, with their names.
        #[cfg(test)]
        pub(super) const ALL: &[(&str, &str)] = &[$((stringify!($name), $id)),+];
    };
}

kinds! {
    /// The elector of a node has started.
    STARTED = "eb6a266dda7a4dacb8a3741f512e9223";
    /// The elector has left the cluster and ended.
    LEFT = "c7132f876b9a4aa5860b2156d2363d4c";
    /// This node won a term.
    LEADER = "0cc7b6c2c12f46c4803fb44fe861ed9e";
    /// This node follows a leader.
    FOLLOWS = "39787679ba9246ce9d6d79df98f61e0b";
    /// This node is no longer leader.
    STEPPED_DOWN = "d6b74e9bb1aa464c89bcf732ded418d2";
    /// A leader waits until its predecessor must have demoted.
    WAITS_FOR_FENCE = "dea7de93286a457abe591fe84bcd3865";
    /// This node is boss: its promote hooks have succeeded.
    BECAME_BOSS = "f9f036a21dc94de08c8f992fd56ae826";
    /// Another node is boss.
    NEW_BOSS = "3d16858ea287458780dac1140569cfd3";
    /// The promote hooks start.
    PROMOTING = "9fc6b97e20534cfe8748ce9850c07ca2";
    /// The promote hooks have succeeded.
    PROMOTED = "1f53e6a4d2fa48e0955709381cdcceb5";
    /// The promote hooks failed.
    PROMOTE_FAILED = "a3d5a466a88a401694a438d6bb7b606a";
    /// The boss demotes gracefully.
    LETS_GO = "2c593454af094647aa9af964edb8e2f5";
    /// The boss demotes urgently.
    LETS_GO_AT_ONCE = "ccfb8c1ffd704842a38ed27a04008505";
    /// The demote hooks start.
    LETTING_GO = "500e3eeaaff648379f2c13b54b0b91fd";
    /// The demote hooks have ended.
    LET_GO = "f2d017ce69544374834ba0fd407712b8";
    /// The boss announces its resources again.
    REASSERT = "e412ee330890482590f0086800a46546";
    /// Another program has removed a virtual address, and the boss has set it again.
    ADDRESS_RESTORED = "0ba5221a7fd04f8a8943d6ff9562454b";
    /// The kernel does not set or remove a virtual address.
    ADDRESS_REFUSED = "7b0cab1b866b4a0b883deb4b90c5e388";
    /// Another host answers for a virtual address of the boss.
    ADDRESS_CONFLICT = "a7a72dd0a6414976adaf7a9bf5b0086b";
    /// The boss told its successor to take over.
    HANDS_OVER = "9622b1e99e5b4e76ba913c59d6bb70d0";
    /// No node took over.
    HANDOVER_FAILED = "55d4a5f26a464ef9946d1ead57d4e229";
    /// A node is held off: it cannot become boss for a while.
    HELD_OFF = "da6d1da6713e4432b04f1022f0d88a09";
    /// The hold-off of a node has ended.
    HOLD_OFF_ENDED = "58a27d4335954c99b1d1e6fb9132ed82";
    /// Drains or the pause have changed.
    DRAINS = "da0135a942e541a5992fa1f1ea810aa8";
    /// An operator has sent a message to all members.
    MESSAGE = "37e9ad7375b34da3a3b591e551fcc5a0";
    /// Messages of another member do not count.
    MESSAGE_IGNORED = "ed8089d5a13540bfbaf925f36304b1c1";
    /// The service stops.
    STOPPING = "d459302ac3e040c394b112594887afea";
    /// The last run may have left effects, which are cleaned up.
    CLEANS_UP = "93b05a7101cf48019c6297df5755d174";
    /// The elector has ended.
    ELECTOR_ENDED = "119ee11260f743a2a24ec7667e9f02d0";
    /// The elector does not respond.
    ELECTOR_HANGS = "b1ad7326102d4deabb97d77bfd27395f";
    /// The elector ended too often.
    GIVES_UP = "71787e90090b44e5ace77ca157be32e1";
    /// The hooks cannot be trusted or read.
    HOOKS_REFUSED = "02fce0311f1e4dd1a800769066f41085";
    /// The certificate is not yet valid; the clock may be slow.
    WAITS_FOR_CLOCK = "cb0ba1ed20964742a70db7325b492fe2";
    /// A killed bossd still holds the lock, because the kernel has not released the process.
    HELD_WHEN_DEAD = "b51edc412da24be094a94e50a70b6223";
    /// A file in the hooks directory is skipped for another reason than its name.
    HOOK_PASSED_OVER = "c9feb288876040b2bad8cbb05c9fccef";
    /// The hooks are valid again.
    HOOKS_IN_ORDER = "e97f6073ac774d6aa63facf167615e5e";
    /// Demote hooks failed. The escalation starts.
    DEMOTE_FAILED = "c0c657ddb54e4b06b329a105916662b9";
    /// The escalation failed too.
    LETTING_GO_FAILED = "31238be65b1046b28db420eec4413570";
    /// The escalation of on-fence-failure has demoted in place of the demote hooks.
    ESCALATED = "cd541ea2a665440a8c1c3e65e4517b50";
    /// The escalation reboots this host.
    REBOOTS = "b2329f5c50064ed1b605ad561bfb368c";
    /// The boss hands over before this host sleeps.
    SLEEPS = "0169f24c91924c25939d5cc8679ec243";
    /// The fence command confirms that a lost peer is off.
    FENCED = "d49718ef63914c7ea83dc9fd9b62af9b";
    /// The fence command failed, or its result does not count.
    FENCE_FAILED = "ae753f4fe8e5480eb7e41d2a1a8b3486";
    /// A health check of this server fails.
    CHECK_FAILS = "f1167f2a67e745e28fe19507020b0d95";
    /// A health check that has failed succeeds again.
    CHECK_SUCCEEDS = "44d4b12d09994f2bb18996c5a61ee9fa";
    /// The process that runs checks and tasks has ended, or was killed because it hung.
    WORKER_ENDED = "ac861018e69a42a4810cc07ef80a6f6c";
    /// The demote took longer than the fence window.
    FENCE_OVERRUN = "8fb1165283c64199aeba7f8909ef92e9";
    /// The election loop was late.
    LOOP_STOOD_STILL = "cb10e515e1884fa090ca746b92020716";
    /// A member has a different state directory than before.
    OTHER_STATE = "ee0ca8f6f4b0432eb65b3073fab2648d";
    /// This node has a new state directory and is not yet re-admitted.
    NOT_READMITTED = "2eeb87c513d94f0bac2943c8c5665699";
    /// A member has a new state directory, and has no vote until it has the cluster state.
    NEW_LIFE = "6356b2711eeb4778af5f5497f4105459";
    /// That member has its vote again.
    READMITTED = "d44763a741974c2f87531f289f7147be";
    /// The leader has shared out the roles anew.
    ROLES_SHARED = "28528bcf72744e8bb30dc78db3e1609d";
    /// A new server has joined with a token.
    JOINED = "9a4f0c5e7d2b4f86b1c3e8d70a5f6142";
    /// A new server could not join.
    NOT_JOINED = "4c7be21d9f6a43d5a80e5b3f17c6d928";
    /// This node was removed from the cluster.
    NO_MEMBER = "5f762ea959f64bbeb6d06bfa7a048bb1";
    /// An operator has founded the cluster anew, with this node as its only member or without it.
    FOUNDED_ANEW = "bdc0270b0faa426da683006dcabd29cb";
    /// A member has an impossible term.
    CORRUPT_TERM = "b54828c0173845968ae3e84c6b6e55cc";
    /// The disk of the state directory is full or read-only, and no write has failed yet.
    DISK_SHORTAGE = "e4e2de85837a4565bb48df03711ee7f3";
    /// The state directory cannot be written.
    DISK_REFUSED = "98e8ee34fc844dfbae0279be83c15c50";
    /// The state directory can be written again.
    DISK_RECOVERED = "b743bc0195274b62b19676d2d9087c55";
    /// Another node leads while this node's lease is valid.
    LEASE_VIOLATED = "281946d2c61b471b9525842e91728150";
    /// The process that runs the hooks has ended.
    EXECUTOR_GONE = "25501ae17802467d845bca512c082c90";
    /// The process that runs the hooks does not read its messages.
    EXECUTOR_HANGS = "44a1f0c7b9074fe9a634a885d02bbc38";
    /// Effects of a dead executor may remain, and nothing has cleaned them up.
    NOT_CLEANED_UP = "2318397a73c94728beb9f5ce753a5685";
    /// The effects of a dead executor have been cleaned up.
    CLEANED_UP = "cbe9ab279c9c464b847980ab56ff33e2";
    /// The start failed: a configuration, certificate, directory or address is wrong.
    START_FAILED = "68a29525441c4cb39c33662a8cf321af";
    /// A process of bossd reached an impossible state.
    PANICKED = "db56b7dfa2594320a1bd87dcfe2ea225";
    /// The system refuses an operation that bossd needs.
    SYSTEM_REFUSES = "6708d7be6efb496a941c1b87d6ec009e";
    /// The page, the answers for load balancers and the metrics are not served.
    NO_HTTP = "414d12ad69794e45b2892b4128337ebb";
    /// A shadow runs no hooks.
    SHADOW = "a2ea3ac6e98b4f2daccd8dbe07fb9854";
    /// It is unknown whether a write of the state is on the disk.
    STATE_UNKNOWN = "43b826a1b3bd4a99b1dce50e0ab937c4";
    /// The record of effects cannot be written.
    NOT_RECORDED = "90eaf5a94dd94f85930842f2beee651a";
    /// state.json cannot be written.
    NO_STATE_JSON = "e420f7f54c6f45b8b31e9c867ed36f7d";
    /// A promote was stopped before all of its hooks had run.
    PROMOTE_ENDED = "0479ac2de11b4301aae141a6caf51042";
    /// A hook call has succeeded.
    HOOK_SUCCEEDED = "eb0126723e444f4ab12b310a08745dfd";
    /// The copy of a hook has demoted, and the files around it could not be compared.
    COPY_UNCHECKED = "7d8b635ec1a840438a53cfe448362f8b";
    /// The copy of a hook may have missed a file, and the files around it could not be compared again.
    COPY_IN_DOUBT = "6f5bb4e5710847598ecc102a5dc504e4";
    /// A hook call has failed.
    HOOK_FAILED = "7e200f9072784818988f28b27c2384db";
    /// A process of a hook does not end.
    HOOK_SURVIVES = "78e61b1d1de7482d9b87ada75df51424";
    /// Processes that a hook left in the background are ended.
    BACKGROUND_ENDED = "391a1152ab76457e9c39980c923af60a";
    /// systemd did not run a hook in a separate unit.
    NO_HOOK_UNIT = "d6c95653e2cf4d6390e6f93b71e20e2b";
    /// The system bus does not answer at the start.
    NO_BUS = "440710b6b2c64ad7bb77048417dc5058";
    /// The escalation of on-fence-failure has failed.
    ESCALATION_FAILED = "c6cb9dc557cb43b595e34edc7fbedda6";
    /// Units that follow the boss are not active or enabled as they should be.
    UNITS_ASTRAY = "8eda9e862ebd467a91f3e71f82b71555";
    /// The units that follow the boss are as they should be again.
    UNITS_IN_ORDER = "c7bd84d790714841adb3694b7acbd467";
    /// A run of a task has failed, and the one before had not.
    TASK_FAILS = "255e84e6f33242b5b08d83ea76bade94";
    /// A task that had failed succeeds again.
    TASK_SUCCEEDS = "67141913be724c2ca5a676794a83cb75";
    /// A named pipe of `[keepalived]` does not take a line, or cannot be opened.
    PIPE_REFUSES = "27899ab4197f41a28256b7f76082b996";
    /// This server has a role now.
    ROLE_TAKEN = "311193254d7d4e0aa9e304d5cc652b93";
    /// This server does not have its role any more.
    ROLE_GIVEN_UP = "d0b7bad9650e46ddb42882d77be766eb";
    /// Processes of a role that is over do not end.
    ROLE_SURVIVES = "c116c5d6910f49e2a9b6eada6f5313d2";
    /// The demote hooks are too slow for an urgent demote.
    SLOW_DEMOTE = "5d14bb94697a44a48891141c81a8e8a5";
    /// The demote hooks are fast enough again.
    FAST_DEMOTE = "7cc91ad620e84b5b8683e5e5b369c415";
    /// The fence window is too short for the number of processes on the host.
    TOO_MANY_PROCESSES = "47a782d1f8ea412893ea50e68ca520b2";
    /// The fence window leaves no time for the demote hooks.
    NO_ROOM = "9d74ee6b1d524d649021d8a2cc7b39c0";
    /// The fence window leaves enough time for the demote hooks again.
    ROOM_AGAIN = "4bf55c53e0994020a0d14d6cdded6ec1";
    /// An operator has changed timing or policy.
    SETTINGS = "1e08b0c0ec7c4349b1019a949f85841d";
    /// Members can change, or cannot any more.
    MEMBER_CHANGES = "c00259c1c1e94b80b19efe77537cc0e3";
    /// A reload was applied.
    RELOADED = "b5135c93e85a4aa39d8a7d41b140e1b5";
    /// A reload was refused.
    RELOAD_REFUSED = "3aafbbba14644dca84a0050b947d44dc";
    /// A file differs from the configuration in use.
    FILE_DIFFERS = "f0cc144e88304ed792b9194b36faecc1";
    /// The next start could not use the certificates on the disk.
    CERTIFICATES_UNUSABLE = "0bbad67a989a4e0aba98a5e05726f28b";
    /// The certificates on the disk can be used again.
    CERTIFICATES_USABLE = "10a6b5e11b914f308dc9011578ea2d8c";
    /// The next start could not use the configuration on the disk.
    CONFIGURATION_UNUSABLE = "2d81df5b30bd4acc82357bded3574f43";
    /// The configuration on the disk can be used again.
    CONFIGURATION_USABLE = "ad17591b8eeb4f9eb5976d7504fee026";
    /// A certificate expires within a month, or has expired.
    CERTIFICATE_ENDS = "681bf9a0fc4f43a58e9f0c91f08580f4";
    /// A certificate that expired within a month was replaced, or renews itself.
    CERTIFICATE_LASTS = "e444fff57d3a443a9b2f000133487b2c";
    /// The certificate of this node was renewed.
    CERTIFICATE_RENEWED = "ba428a3be10d46abbbdf4b29cceb0467";
    /// The certificate of this node could not be renewed.
    CERTIFICATE_NOT_RENEWED = "ca677a7e1f4a45568caba8fda9989f8a";
    /// This node has signed a certificate for a member.
    CERTIFICATE_ISSUED = "60f1d25392694b77a7a2ce643c676d80";
    /// This node can sign certificates, or its authority is being replaced.
    AUTHORITY = "662a3ae9d156440ba28b030914290011";
    /// This node should sign certificates, and cannot.
    AUTHORITY_UNUSABLE = "707002462380406b9b8142f22ff74e46";
    /// A member is connected.
    CONNECTED = "a1cb54cd647f46bea585ac2aabf66553";
    /// A member is disconnected.
    LOST = "754c0708d24a4e83a4ee450e67a1e495";
    /// A member was stopped in order.
    MEMBER_LEFT = "e1287355b9f14a0bba433876c9c6ffda";
    /// A voter is connected to the leader, but takes no new cluster state.
    VOTER_LAGS = "a5b206a9acb34ff19c48cfd2464eef78";
    /// This node cannot use the record in the store.
    STORE_LOST = "9691899e88c048c9b2ab000a29c3f117";
    /// This node can use the record in the store again.
    STORE_BACK = "1ccf41e602e54eafaefd3aef9082ba88";
    /// The credentials for the store expire soon, or have expired.
    STORE_CREDENTIALS_END = "069efcd8eb214cd3b055d820ee948696";
    /// A check of the store has shown little or nothing.
    STORE_CHECK_WEAK = "8af3580a3a254679a17130f2ae507c06";
    /// The store cannot be a witness.
    STORE_UNFIT = "c6f9774f0a6348e39956c4a630c9f650";
    /// The store has lost a promise or a write.
    STORE_BROKE_ITS_WORD = "8a96a78b32cd44f6b607fe48cd93b36e";
    /// This node is connected to a quorum.
    QUORUM = "09ad78296be14221b4a75a38455a3d97";
    /// This node is not connected to a quorum.
    NO_QUORUM = "084fc380c88d4d8bb17c9c0b511c912a";
    /// A member has sent invalid data and is disconnected.
    CUT_OFF = "71d25f18c1cc49efb7d423b0bf478eb4";
    /// A member was refused, or refuses this node.
    MEMBER_REFUSED = "62f0273fe06e43f4b69f951c561b97b9";
    /// A connection from outside the cluster was refused.
    STRANGER_REFUSED = "601619d90b3243d798747756008f927d";
    /// There are more connection attempts than bossd can handle.
    TURNED_AWAY = "13526e6d8d894e999663b80e690d825a";
    /// This server is an observer but no member, and cannot follow the cluster.
    DETACHED = "26c8908c8a864ecdb32b83b9917b8881";
    /// More observers than a member can serve want to attach.
    TOO_MANY_OBSERVERS = "5d81c49bfdde464ca8451ed95726fdd0";
    /// A message is too long to be sent.
    UNSENT = "212851ece91b4e1fa09a9af5f262e95b";
    /// The fence command runs for a lost member.
    FENCE_RUNS = "0aa1df42a98d4b72bfc56dfead05296b";
    /// A member was confirmed to be off, but is on.
    DISBELIEVED = "cdd6cf51b1fe432e982237208ed04ac0";
    /// A voter was told that this leader is off.
    UNPROMISED = "ba524895776e44398c723ec6f47a7569";
    /// This host sleeps before the boss could hand over.
    SLEEPS_AS_BOSS = "a2c6ccc1a6664d7dbd74ce1ad198bf3c";
    /// This host does not have the address to listen on yet.
    WAITS_FOR_ADDRESS = "af9d7ecf84824185b4b00d47a1daef0b";
    /// The service manager does not read its notifications.
    MANAGER_HANGS = "d69c9fa0851b453c91e88723ac376828";
    /// The service manager reads its notifications again.
    MANAGER_READS = "03a1670af26d412f8fc112e13a88e389";
    /// An announcement is not from a server of this cluster.
    ANNOUNCEMENT_REFUSED = "3cd7c315ba3f47b5b9eb78db5f6e7e63";
    /// This server cannot announce itself.
    DISCOVERY_FAILS = "7093974ca3074fa999fd07a8333527fd";
    /// This server can announce itself again.
    DISCOVERY_WORKS = "b684b7346771498b8ea5566cb170a6eb";
    /// A server with a certificate of the cluster is not a member.
    CANDIDATE = "cfcaa8cb7b804357b84f1a531808f7b5";
    /// The leader adds a new server as an observer.
    AUTO_JOIN = "861348d92bbf4289a735cba71cd825df";
    /// Log lines were lost.
    LINES_LOST = "055d9b4c175a41ccaa5ed365745f4039";
}
