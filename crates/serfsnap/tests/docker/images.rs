//! Images of the programs on the `PATH`. Each is made once, and removed when the test program ends.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::sync::{LazyLock, OnceLock};

use test_support::{Product, Release, find_program, write_file};

use crate::engine::{Scope, docker, local, printed};

static SCOPE: LazyLock<Scope> = LazyLock::new(Scope::new);

/// Returns the image that has only busybox.
pub(crate) fn busybox() -> &'static str {
    static IMAGE: OnceLock<String> = OnceLock::new();
    IMAGE.get_or_init(|| import("busybox", &[], |_| {}))
}

/// Returns the image of a server. Its data directory is a volume, and its configuration is not.
pub(crate) fn agent(release: Release) -> &'static str {
    static IMAGES: [OnceLock<String>; 3] = [const { OnceLock::new() }; 3];
    let product = release.product();
    let (name, config, flag) =
        (product.program(), config_path(product), product.choose("-config-dir", "-config"));
    let changes = [
        format!("VOLUME {}", data_path(product)),
        format!("ENV PRODUCT={name} CONFIG={config} CONFIG_FLAG={flag} CHECKPOINT_DISABLE=1"),
        r#"ENTRYPOINT ["/bin/sh", "/entrypoint.sh"]"#.to_owned(),
    ];
    let fill = |root: &Path| {
        add_program(root, release.program(), name);
        let (user, group) = owner(product).split_once(':').unwrap();
        write_file(root.join("etc/passwd"), format!("{name}:x:{user}:{group}::/:/bin/sh\n"));
        write_file(root.join("etc/group"), format!("{name}:x:{group}:\n"));
        write_file(root.join("entrypoint.sh"), include_str!("entrypoint.sh"));
        for path in [data_path(product), config] {
            fs::create_dir_all(root.join(&path[1..])).unwrap();
        }
    };
    IMAGES[release as usize].get_or_init(|| import(release.word(), &changes, fill))
}

pub(crate) fn data_path(product: Product) -> &'static str {
    product.choose("/consul/data", "/nomad/data")
}

pub(crate) fn config_path(product: Product) -> &'static str {
    product.choose("/consul/config", "/etc/nomad")
}

/// Returns the user and the group of the agent.
pub(crate) fn owner(product: Product) -> &'static str {
    product.choose("100:1000", "0:0")
}

/// Makes an image of busybox and of the files that `fill` adds.
fn import(name: &str, changes: &[String], fill: impl FnOnce(&Path)) -> String {
    let folder = tempfile::tempdir().unwrap();
    let (root, archive) = (folder.path().join("root"), folder.path().join("root.tar"));
    add_program(&root, "busybox", "busybox");
    let applets = printed(local("busybox").arg("--list")).unwrap();
    for applet in applets.lines().filter(|applet| *applet != "busybox") {
        symlink("busybox", root.join("bin").join(applet)).unwrap();
    }
    fs::create_dir(root.join("tmp")).unwrap();
    fs::set_permissions(root.join("tmp"), Permissions::from_mode(0o1777)).unwrap();
    fill(&root);
    let mut tar = local("tar");
    tar.args(["--owner=0", "--group=0", "--mode=a+rX", "-cf"])
        .arg(&archive)
        .arg("-C")
        .arg(&root)
        .arg(".");
    printed(&mut tar).unwrap();
    let image = SCOPE.name(name);
    let mut arguments = vec!["import"];
    arguments.extend(changes.iter().flat_map(|change| ["--change", change]));
    docker(&[&arguments[..], &[archive.to_str().unwrap(), &image]].concat());
    image
}

/// Copies a program to `/bin`, and its libraries to their paths.
fn add_program(root: &Path, program: &str, name: &str) {
    let program = find_program(program).unwrap();
    write_file(root.join("bin").join(name), "");
    fs::copy(&program, root.join("bin").join(name)).unwrap();
    // It fails for a static program.
    let libraries = printed(local("ldd").arg(&program)).unwrap_or_default();
    for library in libraries.split_whitespace().filter_map(|word| word.strip_prefix('/')) {
        write_file(root.join(library), "");
        fs::copy(Path::new("/").join(library), root.join(library)).unwrap();
    }
}
