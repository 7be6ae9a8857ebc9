//! Machines that run real systemd, in namespaces of their own.

use std::fs;
use std::io::{BufRead, BufReader, ErrorKind};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Child, Output, Stdio};

use tempfile::TempDir;

use crate::namespace::Namespace;
use crate::skip::require;
use crate::{daemon, print_logs_on_failure, wait_for_exit, wait_until, wait_with_output};

/// What systemd needs.
const CGROUPS: &str = "writable control groups of version 2";

/// A machine with its own disk, network and processes. It has the programs of the host, and changes nothing of it.
///
/// Only root can create one. If the test fails, the output of its services is printed.
#[derive(Debug)]
pub struct Machine {
    /// Its address at the switch.
    pub addr: Ipv4Addr,
    /// Its network, which outlasts a reboot.
    pub network: Namespace,
    disk: Namespace,
    dir: TempDir,
    cgroup: PathBuf,
    /// The script that runs systemd, and the process ID of systemd.
    running: Option<(Child, String)>,
}

impl Machine {
    /// Creates a network to which machines can be connected. It leads nowhere else.
    ///
    /// # Errors
    /// What this machine lacks. Any other error is a panic.
    pub fn switch() -> Result<Namespace, String> {
        let switch = Namespace::with_network()?;
        switch.add_device(&["name", "switch", "up", "type", "bridge"])?;
        Ok(switch)
    }

    /// Creates a machine that is off. Each one at a [`switch`](Self::switch) needs another number, from 1.
    ///
    /// # Errors
    /// What this machine lacks. Any other error is a panic.
    pub fn new(switch: &Namespace, number: u8) -> Result<Self, String> {
        require(&["bash", "pivot_root", "setpriv", "systemctl"])?;
        if !Path::new("/bin").is_symlink() {
            return Err("a system whose /bin is a link into /usr".to_owned());
        }
        let dir = tempfile::Builder::new().prefix(&format!("machine-{number}-")).tempdir().unwrap();
        let cgroup = own_cgroup()?.join(dir.path().file_name().unwrap());
        match fs::create_dir(&cgroup).map_err(|error| error.kind()) {
            Err(ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem) => {
                return Err(CGROUPS.to_owned());
            }
            created => created.unwrap(),
        }
        fs::remove_dir(&cgroup).unwrap();
        fs::write(dir.path().join("disk.sh"), include_str!("machine/disk.sh")).unwrap();
        let disk = Namespace::with_mounts(r#"sh "$0/disk.sh" "$0""#, dir.path().to_str().unwrap())?;
        let (network, addr) = (Namespace::with_network()?, Ipv4Addr::new(10, 78, 0, number));
        let (port, other) = (format!("port{number}"), network.id().to_string());
        let peer = ["type", "veth", "peer", "name", "eth0", "netns", &other];
        switch.add_device(&[&[&port, "up", "master", "switch"], &peer[..]].concat())?;
        network.run("ip", &["addr", "add", &format!("{addr}/24"), "dev", "eth0"]).unwrap();
        network.run("ip", &["link", "set", "eth0", "up"]).unwrap();
        Ok(Self { addr, network, disk, dir, cgroup, running: None })
    }

    /// Makes a program of the host available in `/usr/bin`, from the next boot on.
    pub fn add_program(&self, program: &Path) {
        let path = format!("/usr/bin/{}", program.file_name().unwrap().display());
        self.write(&path, "");
        let (from, to) = (program.to_str().unwrap(), self.root() + &path);
        self.disk.run("mount", &["--bind", "-o", "ro", from, &to]).unwrap();
    }

    /// Starts systemd, and waits until it has started the enabled services.
    #[track_caller]
    pub fn boot(&mut self) {
        assert!(self.running.is_none(), "the machine is already running");
        let mut command = daemon::isolated("nsenter");
        command.args(&self.disk.prefix()[1..]).args(&self.network.prefix()[1..]);
        command
            .args(["bash", "-c", include_str!("machine/boot.sh"), &self.root()])
            .arg(&self.cgroup);
        let log = fs::File::create(self.dir.path().join("boot.log")).unwrap();
        let mut script =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log).spawn().unwrap();
        let mut id = String::new();
        let read = BufReader::new(script.stdout.take().unwrap()).read_line(&mut id);
        self.running = Some((script, id.trim().to_owned()));
        assert!(read.unwrap() > 0, "the machine does not boot");
        wait_until("systemd has started", || {
            self.succeeds("systemctl is-active multi-user.target")
        });
    }

    /// Kills all processes at once. The disk keeps what they have written.
    pub fn power_off(&mut self) {
        if let Some((mut script, _)) = self.running.take() {
            wait_for_exit(&mut script);
        }
    }

    /// Runs lines of bash as root, and returns their standard output. Panics at the first command that fails.
    #[track_caller]
    pub fn run(&self, lines: &str) -> String {
        let output = self.output(lines);
        let [printed, errors] =
            [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        assert!(
            output.status.success(),
            "{}: {lines}\n{}\n{printed}{errors}{}",
            self.addr,
            output.status,
            self.last_lines()
        );
        printed.into_owned()
    }

    /// Runs lines of bash as root, and returns whether all commands succeed.
    #[track_caller]
    pub fn succeeds(&self, lines: &str) -> bool {
        self.output(lines).status.success()
    }

    /// Writes a file and creates its directories, also while the machine is off.
    pub fn write(&self, path: &str, content: impl AsRef<[u8]>) {
        let path = self.path(path);
        crate::write_file(path, content);
    }

    /// Returns the text of a file, which is empty if the file is missing.
    pub fn read(&self, path: &str) -> String {
        fs::read_to_string(self.path(path)).unwrap_or_default()
    }

    /// Returns the path by which the test reaches a file on the disk.
    pub fn path(&self, path: &str) -> PathBuf {
        self.disk.path(&(self.root() + path))
    }

    /// Runs lines of bash in the home directory of root, with the variables that its `.profile` exports.
    #[track_caller]
    pub fn output(&self, lines: &str) -> Output {
        let (_, id) = self.running.as_ref().expect("the machine is running");
        let mut command = daemon::isolated("nsenter");
        command.args([
            "--all",
            "--target",
            id,
            "/usr/bin/env",
            "PATH=/usr/sbin:/usr/bin",
            "HOME=/root",
        ]);
        let script = format!("cd; [ ! -e .profile ] || . ./.profile\n{lines}");
        command.args(["bash", "-e", "-o", "pipefail", "-c", &script]);
        wait_with_output(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
    }

    /// Returns the end of the output of each service. `systemctl` does not say why one has failed.
    fn last_lines(&self) -> String {
        let tail = self.output("tail --verbose --lines 12 /var/log/*.log");
        String::from_utf8_lossy(&tail.stdout).into_owned()
    }

    fn root(&self) -> String {
        format!("{}/disk/root", self.dir.path().display())
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.power_off();
        print_logs_on_failure(self.dir.path());
    }
}

/// Returns the directory of the control group of this process. Those of machines are below it.
fn own_cgroup() -> Result<PathBuf, String> {
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let own = groups.lines().find_map(|line| line.strip_prefix("0::")).unwrap_or_default();
    let places = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"]
        .map(|mount| PathBuf::from(format!("{mount}{own}")));
    let found = places.into_iter().find(|place| place.join("cgroup.controllers").exists());
    found.ok_or_else(|| CGROUPS.to_owned())
}
