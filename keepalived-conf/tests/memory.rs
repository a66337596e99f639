//! The worst inputs take little memory. This is the only test of its program, because the allocator
//! counts for the whole process. The kernel's count would differ from run to run, by the gaps in the heap.
#![expect(unsafe_code, reason = "an allocator is unsafe")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::fs;
use std::sync::atomic::{AtomicUsize, Ordering};

use keepalived_conf::files::Disk;
use keepalived_conf::finding::Kind;
use keepalived_conf::meaning;
use keepalived_conf::read::read;

/// Without the limits of the reader, some of these inputs would take gigabytes.
const MOST_KB: usize = 10_000;

/// Counts the bytes that are allocated, and the most that there were.
struct Counting {
    now: AtomicUsize,
    most: AtomicUsize,
}

#[global_allocator]
static HEAP: Counting = Counting { now: AtomicUsize::new(0), most: AtomicUsize::new(0) };

impl Counting {
    fn add(&self, bytes: usize) {
        let before = self.now.fetch_add(bytes, Ordering::Relaxed);
        self.most.fetch_max(before + bytes, Ordering::Relaxed);
    }

    /// Returns the result of the work, and the most kilobytes that it took at a time.
    fn measure<T>(&self, work: impl FnOnce() -> T) -> (T, usize) {
        let before = self.now.load(Ordering::Relaxed);
        self.most.store(before, Ordering::Relaxed);
        (work(), (self.most.load(Ordering::Relaxed) - before) / 1024)
    }
}

// SAFETY: each call goes unchanged to the allocator of the system.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        self.add(layout.size());
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, at: *mut u8, layout: Layout) {
        self.now.fetch_sub(layout.size(), Ordering::Relaxed);
        unsafe { System.dealloc(at, layout) }
    }

    unsafe fn realloc(&self, at: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        self.now.fetch_sub(layout.size(), Ordering::Relaxed);
        self.add(size);
        unsafe { System.realloc(at, layout, size) }
    }
}

/// Returns a configuration with so many instances and virtual servers.
fn usual(instances: usize, servers: usize) -> String {
    let script = "vrrp_script web {\n script \"/usr/bin/killall -0 haproxy\"\n interval 2\n}\n";
    let instance = |n: usize| {
        format!(
            "vrrp_instance VI_{n} {{\n state BACKUP\n interface eth0\n virtual_router_id {n}\n \
             priority 100\n advert_int 1\n authentication {{\n auth_type PASS\n auth_pass pw{n}\n \
             }}\n virtual_ipaddress {{\n 192.0.2.{n}/24\n }}\n track_script {{\n web\n }}\n}}\n"
        )
    };
    let real = |n: usize| {
        format!(
            "real_server 198.51.100.{n} 80 {{\n weight 1\n TCP_CHECK {{\n connect_timeout 3\n \
             connect_port 80\n }}\n}}\n"
        )
    };
    let server = |port: usize| {
        format!(
            "virtual_server 192.0.2.1 {port} {{\n delay_loop 6\n lb_algo rr\n lb_kind DR\n \
             protocol TCP\n{}{}}}\n",
            real(1),
            real(2)
        )
    };
    let blocks = (1..=instances).map(instance).chain((1..=servers).map(server));
    std::iter::once(script.to_owned()).chain(blocks).collect()
}

#[test]
fn no_input_takes_much_memory() {
    let home = tempfile::tempdir().expect("a directory");
    let path = home.path().join("keepalived.conf");
    let server_of = |text: &str, what: &str| {
        fs::write(&path, text).expect("our own directory");
        let (server, taken) =
            HEAP.measure(|| meaning::of(&read(&Disk, &path, Some("alpha")).expect("it is there")));
        println!("{what} takes {taken} kB");
        assert!(taken > 0 && taken < MOST_KB, "{what} takes {taken} kB");
        server
    };
    let many = "~SEQ(a, 0, 99999999) ~SEQ(b, 0, 255)";
    let long = format!("vrrp_script s {{\nscript \"/x {}\"\n}}\n", "a ".repeat(3000));
    let instances = "~SEQ(a, 1, 3000) vrrp_instance I$a";
    let too_much = [
        "a b\n".repeat(300_000),
        "a b c d e f g h i j\n".repeat(20_000),
        "}\n".repeat(400_000),
        "router_id a\n".repeat(50_000),
        format!("global_defs {{\n{}}}\n", "vrrp_strict\n".repeat(500)).repeat(50),
        "$A=$A$A$A$A x\n${A}".to_owned(),
        format!("$A=$A \\\n{}x\n$A", "x \\\n".repeat(150_000)),
        "~SEQ(a, 1, 99999) $V${a}=x".to_owned(),
        format!("{many} x$b"),
        format!("vrrp_instance A {{\nvirtual_ipaddress {{\n{many} 10.0.$a.$b\n}}\n}}"),
        format!("virtual_server 192.0.2.1 80 {{\n{many} real_server 10.0.$a.$b 80\n}}"),
        "~SEQ(a, 1, 99999) virtual_server 192.0.2.1 $a { lb_algo rr }".to_owned(),
        "~SEQ(a, 1, 99999) vrrp_instance I$a { virtual_router_id 1 }".to_owned(),
        format!("{long}{instances} {{ track_script {{ s }} }}"),
        format!("{instances} {{ track_interface {{ a b c d e f g h i j k l m n o p }} }}"),
        format!("{instances} {{ notify \"/x {}\" }}", "a ".repeat(1000)),
    ];
    let large = usual(255, 300);
    assert!(large.lines().count() > 10_000);
    for (index, text) in too_much.iter().enumerate() {
        let findings = server_of(text, &format!("input {index}")).findings;
        assert!(findings.iter().any(|it| it.kind == Kind::Lost), "input {index} reaches no limit");
    }
    let server = server_of(&large, "the large configuration");
    assert_eq!((server.instances.len(), server.balancing.len()), (255, 300));
    assert!(server.findings.iter().all(|it| it.kind != Kind::Lost), "{:?}", server.findings);
}
