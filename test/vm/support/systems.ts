// The operating systems that the VMs run, and the mmdebstrap arguments that build each.

import { join } from "node:path";

export const GUEST: string = join(import.meta.dirname, "../guest");

export interface Recipe {
  readonly suite: string;
  readonly architecture: "amd64" | "arm64";
  readonly packages: readonly string[];
  /** The formats of tsswarm that its tests install. The default is the archive and the Debian package. */
  readonly formats?: readonly string[];
  /** Units to mask besides those in UNWANTED. */
  readonly masked?: readonly string[];
  /** A command that runs in the new amd64 system. */
  readonly setup?: string;
  /** Labels the disk and boots with SELinux, in permissive mode. */
  readonly hasSelinux?: boolean;
}

const VOLUME_ENGINES = ["rsync", "restic", "btrfs-progs"];

export const RECIPES = {
  "debian-12": { suite: "bookworm", architecture: "amd64", packages: ["linux-image-cloud-amd64"] },
  "debian-12-storage": {
    suite: "bookworm",
    architecture: "amd64",
    packages: ["linux-image-cloud-amd64", "xfsprogs", "lvm2"],
    masked: ["xfs_scrub_all.timer", "lvm2-monitor.service"],
  },
  "debian-12-sshd": {
    suite: "bookworm",
    architecture: "amd64",
    packages: ["linux-image-cloud-amd64", "openssh-server", "sudo"],
  },
  "debian-12-packages": {
    suite: "bookworm",
    architecture: "amd64",
    packages: ["linux-image-cloud-amd64", "openssh-server", "dnf", "rpm", "needrestart", "cloud-init", "curl"],
    formats: ["deb", "rpm"],
    // The test enables cloud-init once it has a local data source, so that it never searches the network for one.
    masked: ["dnf-makecache.timer", "networking.service", "cloud-init.target"],
  },
  "debian-12-security": {
    suite: "bookworm",
    architecture: "amd64",
    packages: ["linux-image-cloud-amd64", "curl", "wireguard-go"],
  },
  "debian-12-ufw": {
    suite: "bookworm",
    architecture: "amd64",
    packages: ["linux-image-cloud-amd64", "apparmor", "ufw"],
    formats: ["deb"],
  },
  "debian-12-docker": {
    suite: "bookworm",
    architecture: "amd64",
    // Docker starts no container without apparmor_parser, and loads its own profile.
    packages: ["linux-image-cloud-amd64", "docker.io", "apparmor", "iptables", "rsync"],
    masked: ["apparmor.service"],
    formats: ["deb"],
  },
  "debian-13-network": {
    suite: "trixie",
    architecture: "amd64",
    packages: ["linux-image-cloud-amd64", "firewalld", "dbus", "network-manager"],
    formats: ["deb"],
    // The ports on which tests reach the VM.
    setup: `sh -c "sed '/<forward/i <port port=\\"1024-1025\\" protocol=\\"tcp\\"/>' /usr/lib/firewalld/zones/public.xml > /etc/firewalld/zones/public.xml"`,
  },
  "debian-13": {
    suite: "trixie",
    architecture: "amd64",
    packages: ["linux-image-cloud-amd64", "xfsprogs", "nfs-kernel-server", "samba", ...VOLUME_ENGINES],
    // Tests start the file servers that they need.
    masked: ["nmbd.service", "samba-ad-dc.service", "nfs-blkmap.service", "xfs_scrub_all.timer"],
  },
  "debian-13-apparmor": {
    suite: "trixie",
    architecture: "amd64",
    packages: ["linux-image-cloud-amd64", "apparmor", "apparmor-profiles"],
    // It would compile more than a hundred profiles at boot. The test loads those that it needs.
    masked: ["apparmor.service"],
    formats: ["deb"],
  },
  "debian-13-selinux": {
    suite: "trixie",
    architecture: "amd64",
    packages: ["linux-image-cloud-amd64", "selinux-policy-default", "auditd", "dbus", ...VOLUME_ENGINES],
    hasSelinux: true,
  },
  "debian-12-arm64": {
    suite: "bookworm",
    architecture: "arm64",
    formats: ["deb"],
    packages: ["linux-image-cloud-arm64", "busybox-static", "libstdc++6", "init-system-helpers", ...VOLUME_ENGINES],
  },
} as const satisfies Readonly<Record<string, Recipe>>;

export type SystemName = keyof typeof RECIPES;

const PACKAGES = ["systemd-sysv", "udev", "kmod", "iproute2", "nftables", "procps"];
const UNITS = ["shell.socket", "daemon.socket", "systemd-networkd", "systemd-network-generator"];
/** Left out because they only slow the VM down. */
const UNWANTED = [
  "apt-daily.timer",
  "apt-daily-upgrade.timer",
  "e2scrub_all.timer",
  "dpkg-db-backup.timer",
  "getty.target",
];
const UNIT_FILES = ["shell.socket", "shell@.service", "daemon.socket", "daemon.service"];

/** The host cannot run arm64 programs, so that system's packages are only unpacked, and a script does the rest. */
export function mmdebstrapArguments({ suite, architecture, packages, masked = [], setup }: Recipe): readonly string[] {
  const copy = [
    `cp ${UNIT_FILES.map((name) => join(GUEST, name)).join(" ")} "$1/etc/systemd/system"`,
    `install -D ${join(GUEST, "run-line")} "$1/usr/local/sbin/run-line"`,
    // No fstab: on a slow VM, systemd gives up on a listed disk before the kernel has found it.
    `: > "$1/etc/fstab"; : > "$1/etc/hostname"; : > "$1/etc/resolv.conf"`,
    `for unit in ${[...UNWANTED, ...masked].join(" ")}; do ln -sf /dev/null "$1/etc/systemd/system/$unit"; done`,
  ];
  const common = [
    `--architectures=${architecture}`,
    `--include=${[...PACKAGES, ...packages].join(",")}`,
    ...["doc", "man", "locale"].map((name) => `--dpkgopt=path-exclude=/usr/share/${name}/*`),
  ];
  if (architecture === "arm64") {
    const hooks = [...copy, `sh ${join(GUEST, "finish-unpacked")} "$1"`];
    const merge = `--setup-hook=for dir in bin sbin lib; do mkdir -p "$1/usr/$dir"; ln -s usr/$dir "$1/$dir"; done`;
    const essential = "--include=?essential";
    return ["--variant=extract", essential, ...common, merge, ...hooks.map((hook) => `--extract-hook=${hook}`), suite];
  }
  const hooks = [
    ...copy,
    `chroot "$1" systemctl enable ${UNITS.join(" ")}`,
    `rm -f "$1"/etc/systemd/system/*.wants/nfs-* "$1"/etc/systemd/system/*.wants/rpcbind.* "$1"/etc/systemd/system/*.wants/smbd.*`,
    ...(setup === undefined ? [] : [`chroot "$1" ${setup}`]),
  ];
  return ["--variant=minbase", ...common, ...hooks.map((hook) => `--customize-hook=${hook}`), suite];
}
