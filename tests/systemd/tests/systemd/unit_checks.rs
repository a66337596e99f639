//! The check of a unit, which depends on the system bus.

use harness::until;
use systemd::Site;

use crate::possible;

const WEB: &str =
    "printf '[Service]\\nExecStart=/bin/sleep infinity\\n' >/etc/systemd/system/web.service
     systemctl daemon-reload && systemctl start web
     printf '[[check]]\\nname = \"web\"\\nunit = \"web\"\\n' >>/etc/boss/cluster.toml";

#[test]
fn a_restart_of_the_bus_does_not_fail_the_check_of_a_unit() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured_some(&tree, &packages, 1);
    site.alone();
    site.machine(0).done(WEB);
    site.start_all();
    let machine = site.machine(0);
    machine.done("systemctl stop dbus.socket dbus.service");
    machine.done("systemctl start dbus.socket dbus.service");
    machine.done("systemctl stop web");
    let failure = until("the failure of the check", || {
        let journal = machine.journal();
        journal.lines().find(|line| line.contains("the check web fails")).map(str::to_owned)
    });
    assert!(failure.contains("web.service is inactive"), "{failure}");
}
