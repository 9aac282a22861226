// A stand-in for ssh and the host behind it. The real remote commands run in a real shell, with their absolute paths moved
// into a temporary directory, and with stand-ins for tsswarm, dpkg, dnf, systemctl and sudo as the only such programs in the PATH.

import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { TAR_END, memberBlocks } from "../../../proto/base/tar-blocks.ts";
import { standInRpm } from "../stand-in-rpm.ts";

const TOOLS = "sh sed cat rm mkdir ln cp tr grep seq tail tar gzip flock sha256sum head mkfifo".split(" ");

/** `fault NAME` succeeds if the test has set that fault. A stalled change waits for a line on the pipe "resume". */
const COMMON = `#!/bin/sh
fault() { [ -e "$ROOT/fault/$1" ]; }
change() {
  echo "$1" >> "$ROOT/changes"
  if fault "stall-$1"; then mkfifo "$ROOT/resume"; read -r line < "$ROOT/resume"; rm "$ROOT/resume"; fi
}
`;

const PROGRAMS: Readonly<Record<string, string>> = {
  ssh: `
printf '%s\\n' "$@" >> "$ROOT/ssh-arguments"
! fault connect || { echo "ssh: connect to host h port 22: Connection refused" >&2; exit 255; }
while [ "$1" != -- ]; do shift; done
shift 2
command=$(printf '%s' "$*" | sed -E "s#([ =:])/(usr|var|run|sbin|bin)([/:\\"])#\\\\1$ROOT/\\\\2\\\\3#g; s#:/(bin|sbin)#:$ROOT/none#g")
echo "Welcome to the host"
if fault truncate; then head -c 20 | sh -c "$command"; else sh -c "$command"; fi`,
  id: `if [ -e "$ROOT/unprivileged" ] && [ -z "$SUDO_USER" ]; then echo 1000; else echo 0; fi`,
  sudo: `
! fault sudo || { echo "sudo: a password is required" >&2; exit 1; }
[ "$1 $2" = "-n --" ] && shift 2 && SUDO_USER=admin exec "$@"`,
  uname: `if [ "$1" = -s ]; then echo Linux; else cat "$ROOT/machine"; fi`,
  sleep: `rm -f "$ROOT/fault/dpkg-lock"`,
  "dpkg-query": `cat "$ROOT/dpkg-status"`,
  dpkg: `
! fault dpkg-lock || { echo "dpkg: error: dpkg frontend lock was locked by another process with pid 7" >&2; exit 2; }
[ -s "$3" ] || exit 2
echo "half-configured 0.4.0" > "$ROOT/dpkg-status"
change install
echo "Setting up tsswarm"
! fault install || { echo "dpkg: No space left on device" >&2; exit 1; }
ln -sf "$ROOT/tsswarm" "$ROOT/usr/bin/tsswarm"
echo "installed 0.4.0" > "$ROOT/dpkg-status"`,
  rpm: `cat "$ROOT/rpm-version"`,
  dnf: `
case $4 in *.rpm) [ -s "$4" ] ;; *) false ;; esac || exit 1
change install
mkdir -p "$ROOT/usr/lib/tsswarm/deploy"
ln -sf "$ROOT/tsswarm" "$ROOT/usr/bin/tsswarm"
! fault install || { echo "cpio: No space left on device" >&2; exit 1; }
echo "0.4.0-1 " > "$ROOT/rpm-version"`,
  systemctl: `
[ "$1" != daemon-reload ] || exit 0
change start
! fault start || { echo "Job for tsswarmd.service failed" >&2; exit 1; }
: > "$ROOT/running"`,
};

const TSSWARM = `
case $1 in
  --version) echo "tsswarm version $(cat "$ROOT/version")" ;;
  info)
    [ -e "$ROOT/running" ] || exit 1
    if [ -e "$ROOT/swarm" ]; then cat "$ROOT/swarm"; else echo '{"LocalNodeState":"inactive"}'; fi ;;
  doctor)
    echo "without  egress   the kernel has no egress hook"
    ! fault doctor || { echo "MISSING  cgroups  mount the cgroup file system"; exit 1; } ;;
  swarm)
    token=$(cat)
    ! fault join || { echo "cannot reach a manager with $token" >&2; exit 1; }
    change join
    printf '%s\\n' "$token" "$@" > "$ROOT/join"
    echo '{"LocalNodeState":"active","NodeID":"node2","Cluster":{"ID":"cluster1"}}' > "$ROOT/swarm"
    ! fault disconnect || exit 255 ;;
esac`;

const INSTALL_SH = `${COMMON}
change install
to=$ROOT/usr/local/lib/tsswarm
mkdir -p "$to/deploy/bin" && ln -sf "$ROOT/tsswarm" "$to/deploy/bin/tsswarm"
echo "$ROOT/usr/local/bin/tsswarm" > "$to/installed-files"
! fault install || { echo "cp: No space left on device" >&2; exit 1; }
ln -sf "$ROOT/tsswarm" "$ROOT/usr/local/bin/tsswarm"`;

/** A fresh x86-64 host with systemd, dpkg and dnf. Paths are relative to its root directory. */
export class FakeSshHost {
  readonly root: string = mkdtempSync(join(tmpdir(), "tsswarm-ssh-host-"));
  readonly env: Readonly<Record<string, string>> = { ROOT: this.root, PATH: join(this.root, "tools") };

  constructor(t: TestContext) {
    t.after(() => this.remove(""));
    for (const dir of ["tools", "usr/bin", "usr/local/bin", "run/systemd/system"])
      mkdirSync(join(this.root, dir), { recursive: true });
    for (const name of TOOLS) {
      const path = ["/usr/bin", "/bin"].map((dir) => join(dir, name)).find(existsSync);
      symlinkSync(path ?? name, join(this.root, "tools", name));
    }
    for (const [name, script] of Object.entries(PROGRAMS)) this.write(`tools/${name}`, COMMON + script);
    this.write("tsswarm", COMMON + TSSWARM);
    this.write("machine", "x86_64\n");
    this.write("version", "0.4.0");
  }

  /** Returns the absolute path. */
  write(path: string, content: string | Uint8Array = ""): string {
    const file = join(this.root, path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, content, { mode: 0o755 });
    return file;
  }

  has(path: string): boolean {
    return existsSync(join(this.root, path));
  }

  lines(path: string): readonly string[] {
    return this.has(path) ? readFileSync(join(this.root, path), "utf8").trimEnd().split("\n") : [];
  }

  remove(path: string): void {
    rmSync(join(this.root, path), { recursive: true, force: true });
  }

  /** Installs the Debian package without starting the daemon. */
  preinstall(version: string): void {
    this.write("version", version);
    this.write("dpkg-status", `installed ${version}`);
    symlinkSync(join(this.root, "tsswarm"), join(this.root, "usr/bin/tsswarm"));
  }

  /** Writes a package with a name that says nothing about it, and returns its path. */
  deb({ architecture = "amd64", name = "tsswarm", version = "0.4.0" } = {}): string {
    const control = Buffer.from(`Package: ${name}\nVersion: ${version}\nArchitecture: ${architecture}\n`);
    const member = (title: string, data: Buffer): Buffer[] => [
      Buffer.from(`${title.padEnd(48)}${String(data.length).padEnd(10)}\`\n`),
      data,
    ];
    const tar = zstdCompressSync(Buffer.concat([...memberBlocks({ path: "./control", data: control }), TAR_END]));
    const members = [...member("debian-binary", Buffer.from("2.0\n")), ...member("control.tar.zst", tar)];
    return this.write("my package", Buffer.concat([Buffer.from("!<arch>\n"), ...members]));
  }

  rpm({ architecture = "x86_64", name = "tsswarm" } = {}): string {
    return this.write("my rpm", readFileSync(standInRpm(this.root, { architecture, name })));
  }

  archive({ cpu = "x64" } = {}): string {
    const dir = `tsswarm-0.4.0-linux-${cpu}/`;
    const members = [
      { path: dir, type: "5" },
      { path: `${dir}install.sh`, data: Buffer.from(INSTALL_SH) },
    ];
    return this.write("my archive", gzipSync(Buffer.concat([...members.flatMap(memberBlocks), TAR_END])));
  }
}
