//! Small packages with the units and scripts of the real ones, whose program would take too long to build.

use std::fs;
use std::path::Path;

use test_support::Machine;
use test_support::manual::block;

/// Builds version `$version` of the package from `tree` and `scripts`, in place of the previous one.
const BUILD_DEB: &str = r"
cp -r scripts/. tree/DEBIAN
chmod 755 tree/DEBIAN/*
printf 'Package: serfsnap\nVersion: %s\nArchitecture: all\nMaintainer: a test\nDescription: a test\n' $version >tree/DEBIAN/control
dpkg-deb --build tree serfsnap_test.deb";
const BUILD_RPM: &str = r#"
cat >spec <<END
Name: serfsnap
Version: $version
Release: 1
Summary: a test
License: MIT
# The database of packages is empty.
Provides: /bin/sh
%description
%install
cp -r $PWD/tree/usr %{buildroot}
%post -f $PWD/scripts/postinst
%preun -f $PWD/scripts/prerm
%postun -f $PWD/scripts/postrm
%files
$(cd tree && find usr -type f -printf '/%p\n')
END
rpmbuild -bb --define "_rpmdir $PWD" --define '_build_name_fmt serfsnap-test.rpm' --define '__spec_install_post %{nil}' spec"#;

/// The format of a package.
#[derive(Clone, Copy)]
pub(super) enum Package {
    Deb,
    Rpm,
}

impl Package {
    /// Installs this version, or upgrades to it.
    pub(super) fn install(self, machine: &Machine, version: u8) {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("systemd");
        copy(&source, machine, "/tmp/source");
        machine.run(
            "rm -rf tree scripts; mkdir -p tree/usr/lib/systemd/system tree/usr/lib/sysusers.d
            cp -r /tmp/source/scripts .
            cp -r /tmp/source/serfsnap-guard@* tree/usr/lib/systemd/system
            cp /tmp/source/serfsnap.sysusers tree/usr/lib/sysusers.d/serfsnap.conf",
        );
        let (build, install) = match self {
            Self::Deb => (BUILD_DEB, "deb"),
            Self::Rpm => (BUILD_RPM, "rpm"),
        };
        machine.run(&format!("version={version}{build}"));
        machine.run(&block(install));
    }

    /// Checks that an upgrade restarts exactly these instances, which run, and that a removal stops them.
    pub(super) fn check_upgrade_and_removal(self, machine: &Machine, instances: &[&str]) {
        let process = |instance: &&str| {
            let show =
                format!("systemctl show --value --property MainPID serfsnap-guard@{instance}");
            machine.run(&show).trim().parse::<u32>().unwrap()
        };
        let before: Vec<_> = instances.iter().map(process).collect();
        machine.run("systemctl enable serfsnap-guard@serf");
        self.install(machine, 2);
        for (instance, before) in instances.iter().zip(before) {
            assert!(
                before != 0 && ![0, before].contains(&process(instance)),
                "{instance} is restarted"
            );
            machine.run(&format!("systemctl is-enabled serfsnap-guard@{instance}"));
        }
        let stopped =
            machine.run("systemctl show --value --property ActiveState serfsnap-guard@serf");
        assert_eq!(stopped, "inactive\n");

        machine.run(match self {
            Self::Deb => "dpkg --purge serfsnap",
            Self::Rpm => "rpm --erase serfsnap",
        });
        for instance in instances {
            assert_eq!(process(instance), 0, "{instance} is stopped");
            machine.run(&format!("test -s /var/lib/serfsnap/{instance}/guard.snapshot"));
        }
        assert_eq!(machine.run("find /etc/systemd /usr/lib/systemd -name 'serfsnap*'"), "");
    }
}

fn copy(from: &Path, machine: &Machine, to: &str) {
    if from.is_file() {
        return machine.write(to, fs::read(from).unwrap());
    }
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        copy(&entry.path(), machine, &format!("{to}/{}", entry.file_name().display()));
    }
}
