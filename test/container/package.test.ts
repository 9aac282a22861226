// Installs, upgrades and removes the packages for hosts without npm, in a private mount namespace that keeps the real
// host clean.

import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { machine, tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { readExactPackage, readPackage } from "../../deploy/client/package-file.ts";
import { readSbom } from "../../deploy/packaging/sbom.ts";
import { VERSION } from "../../deploy/version.ts";
import { type Ran, runProgram } from "../cluster/support/program.ts";
import { checkPackagedHaproxy } from "../http/support/packaged-haproxy.ts";
import { DASHBOARD_PACKAGES, checkServesPage } from "../support/servers/packaged-dashboard.ts";
import { RPM_BASE, standInRpm } from "../support/stand-in-rpm.ts";
import { assertValidSbom } from "./support/cyclonedx.ts";

const MAIN = fileURLToPath(new URL("../../deploy/packaging/package/main.ts", import.meta.url));
const PACK_MS_MAX = 280_000;
/** Makes the host look fresh to the script below: nothing installed, no libatomic and no systemd running. */
const MACHINE = `for dir in /var/lib /run; do mount -t tmpfs none $dir; done
  for dir in usr etc; do
    mkdir -p /run/new/$dir /run/work/$dir
    mount -t overlay -o lowerdir=/$dir,upperdir=/run/new/$dir,workdir=/run/work/$dir none /$dir
  done
  mount -t tmpfs none /usr/local
  rm /usr/lib/*/libatomic.so*
  rm -f /etc/systemd/system/tsswarmd.service /etc/systemd/system/*.wants/tsswarmd.service
  cd $0/tsswarm-*/`;
/** Gives dpkg an empty database. */
const DPKG_MACHINE = `mkdir -p /var/lib/dpkg/info /var/lib/dpkg/updates
  touch /var/lib/dpkg/status`;

const folder = mkdtempSync(join(tmpdir(), "tsswarm-packages-"));
after(() => rmSync(folder, { recursive: true, force: true }));

async function must(words: readonly string[]): Promise<string> {
  const ran = await runProgram(words, { timeoutMs: PACK_MS_MAX });
  assert.equal(ran.code, 0, ran.stdout + ran.stderr);
  return ran.stdout;
}

function onMachine(script: string): Promise<Ran> {
  const words = [
    "unshare",
    "--mount",
    "--net",
    "--pid",
    "--fork",
    "--mount-proc",
    "sh",
    "-ec",
    `${MACHINE}\n${script}`,
    folder,
  ];
  return runProgram(words, { timeoutMs: PACK_MS_MAX });
}

const archive = (await must([process.execPath, MAIN, "--out", folder])).split("\n")[0] ?? "";
await must(["tar", "-C", folder, "-xzf", archive]);
// As text, this revision would sort after the default one.
await must([process.execPath, MAIN, "--format", "deb,rpm", "--revision", "9", "--out", join(folder, "earlier")]);
const { version } = await readPackage(join(folder, `tsswarm-${VERSION}.${machine()}.rpm`));

test("the archive has the same build revision as the packages", async () => {
  assert.equal((await readExactPackage(archive)).version, version);
});

test("install.sh installs, reinstalls, and removes everything except the daemon's state", async () => {
  const { code, stdout, stderr } = await onMachine(`./install.sh
    mkdir /var/lib/tsswarm
    tsswarm --version; tsswarmd --version
    ./install.sh
    /usr/local/lib/tsswarm/install.sh --remove
    ./install.sh --remove
    find /usr/local /run/new -type f -o -type l; ls /var/lib`);
  assert.equal(code, 0, stderr);
  assert.match(
    stdout,
    /is installed[^]*\ntsswarm version .*\ntsswarmd version .*\n[^]*is installed[^]*was removed[^]*not installed.*\ntsswarm\n$/,
  );
});

test("both packages have the dashboard's page, its server for managers, and its licenses", async () => {
  const deb = join(folder, "deb");
  await must(["sh", "-c", 'dpkg-deb --extract "$0"/tsswarm_*.deb "$1"', folder, deb]);
  for (const prefix of [join(archive.replace(/\.tar\.gz$/, ""), "files/usr/local"), join(deb, "usr")]) {
    await checkServesPage(join(prefix, "bin/tsswarm"), { env: { PATH: "/usr/bin:/bin" } });
    assert.ok(existsSync(join(prefix, "lib/tsswarm/dist/dashboard-server.js")));
    assert.ok(existsSync(join(prefix, "lib/tsswarm/dist/password-worker.js")));
    const licenses = readFileSync(join(prefix, "lib/tsswarm/THIRD-PARTY-LICENSES"), "utf8");
    for (const name of DASHBOARD_PACKAGES) assert.ok(licenses.includes(`\n${name} `), name);
  }
});

test("both packages have an HAProxy that needs nothing from the host, and survives an upgrade", async (t) => {
  const deb = join(folder, "deb-haproxy");
  await must(["sh", "-c", 'dpkg-deb --extract "$0"/tsswarm_*.deb "$1"', folder, deb]);
  for (const prefix of [join(archive.replace(/\.tar\.gz$/, ""), "files/usr/local"), join(deb, "usr")])
    await checkPackagedHaproxy(t, prefix);
});

test("each package has a valid bill of materials, with the versions that it ships", async () => {
  const debs = join(folder, "deb-sbom");
  await must(["sh", "-ec", 'for deb in "$0"/*.deb; do dpkg-deb --extract "$deb" "$1"; done', folder, debs]);
  const programs = join(debs, "usr/lib/tsswarm");
  const path = join(programs, "sbom.cdx.json");
  const inArchive = join(archive.replace(/\.tar\.gz$/, ""), "files/usr/local/lib/tsswarm/sbom.cdx.json");
  assertValidSbom([path, inArchive, join(debs, "usr/share/doc/tsswarm-docker/sbom.cdx.json")], folder);
  const components = readSbom(path);
  assert.deepEqual(readSbom(inArchive), components);

  const named = (name: string) => components.find((each) => each.name === name);
  const node = await must([join(programs, `node_modules/node-linux-${process.arch}/bin/node`), "--version"]);
  assert.equal(named("node")?.cpe, `cpe:2.3:a:nodejs:node.js:${node.trim().slice(1)}:*:*:*:*:*:*:*`);
  assert.equal(named("haproxy")?.version, (await must([join(programs, "haproxy/haproxy"), "-v"])).split(" ")[2]);
  for (const name of ["haproxy", "openssl", "lua5.4"]) assert.match(named(name)?.purl ?? name, /distro=debian-13$/);
  assert.match(readFileSync(join(programs, "THIRD-PARTY-LICENSES"), "utf8"), /^libatomic1 \(Debian\)$/m);
  assert.match(named("busybox")?.purl ?? "", /^pkg:deb\/debian\/busybox@1%3A.*distro=debian-\d+$/);
  assert.match(named("@grpc/grpc-js")?.purl ?? "", /^pkg:npm\/%40grpc\/grpc-js@\d/);
});

test("the archive can replace the Debian package, and a purge leaves the archive's files alone", async () => {
  const { code, stdout, stderr } = await onMachine(`${DPKG_MACHINE}
    mkdir -p /run/systemd/system
    printf '#!/bin/sh\\necho "asked to $*"\\n' > /usr/bin/deb-systemd-invoke
    dpkg --force-depends --install $0/tsswarm_*.deb
    rmdir /run/systemd/system
    dpkg --remove tsswarm
    ./install.sh
    find /etc/systemd/system -name tsswarmd.service
    mkdir -p /var/lib/tsswarm/images
    dpkg --purge tsswarm
    find /etc/systemd/system -name tsswarmd.service; ls /var/lib/tsswarm`);
  assert.equal(code, 0, stderr);
  // A daemon from a clone may run under the same name, so starting the unit would do nothing.
  assert.match(stdout, /^asked to restart tsswarmd.service$/m);
  // No mask remains to block the archive's service, and the link that enables it stays.
  assert.deepEqual(
    stdout.match(/^\/etc.*|^images$/gm),
    [...Array<string>(2).fill("/etc/systemd/system/multi-user.target.wants/tsswarmd.service"), "images"],
    stdout,
  );
});

test("tsswarm-docker provides Docker's command and socket, and removes only its own link", async () => {
  const { code, stdout, stderr } = await onMachine(`${DPKG_MACHINE}
    dpkg --force-depends --install $0/*.deb > /dev/null
    PATH=/usr/sbin:/usr/bin; docker --version; docker -H unix:///var/run/docker.sock --version
    readlink -m /var/run/docker.sock
    DOCKER_HOST=ssh://other docker ps || docker --host=tcp://other ps || DOCKER_CONTEXT=other docker ps || echo rejected
    echo '{ "currentContext": "other" }' > /run/config.json; DOCKER_CONFIG=/run docker --version || true
    dpkg --remove tsswarm-docker > /dev/null; ls /run/docker.sock /usr/bin/docker 2> /dev/null || echo gone
    echo other > /run/docker.sock
    dpkg --install $0/tsswarm-docker*.deb > /dev/null; dpkg --remove tsswarm-docker > /dev/null; cat /run/docker.sock`);
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^(tsswarm version .*\n){2}\/run\/tsswarm\/docker.sock\nrejected\ngone\nother\n$/);
  assert.equal(stderr.match(/^docker: cannot use .*other/gm)?.length, 4, stderr);
  assert.match(stderr, /WARNING: \/run\/docker.sock already exists/);
});

test("install.sh rejects a host that cannot run containers, names what is missing, and changes nothing", async () => {
  const { code, stderr, stdout } = await onMachine(`mount --bind /bin/false /usr/bin/unshare
    ./install.sh || ls /usr/local; exit 3`);
  assert.match(stderr, /^MISSING +namespaces [^]*nothing was installed$/m);
  assert.deepEqual([code, stdout], [3, ""]);
});

test("both packages install without optional features, and print every failed check", async () => {
  const { code, stdout, stderr } = await onMachine(`./install.sh; ./install.sh --remove
    export TSSWARM_TEST_NO_EGRESS_HOOK=1 TSSWARM_TEST_NO_USERNS=1
    ./install.sh; ./install.sh --remove
    ${DPKG_MACHINE}
    mount -o remount,size=100m /var/lib
    dpkg --force-depends --install $0/tsswarm_*.deb`);
  assert.equal(code, 0, stderr);
  assert.equal(stdout.match(/is installed in/g)?.length, 2);
  for (const check of ["egress .*linux-generic-hwe-22\\.04.*mode=host", "userns .*cannot create a user namespace"])
    assert.deepEqual(stderr.match(new RegExp(`^.*WARNING(?= +${check})`, "gm")), ["WARNING", "tsswarm: WARNING"]);
  assert.match(stderr, /^tsswarm: MISSING +state folder +only /m);
  assert.doesNotMatch(stderr, /^(tsswarm: )?ok /m);
});

test("install.sh rejects unsupported hosts, non-root users and unknown arguments", async () => {
  const refusals = {
    "rm -r files/usr/local/lib/tsswarm/node_modules; ./install.sh": /this archive is for another architecture/,
    "setpriv --reuid 65534 --clear-groups sh ./install.sh": /root is required; run it again with sudo/,
    "mount -o remount,noexec /run; sh ./install.sh": /unpack the archive on a file system without noexec/,
    "./install.sh --now": /unknown argument "--now"; the only option is --remove/,
    "mkdir -p /usr/local/lib/tsswarm; cp install.sh /usr/local/lib/tsswarm; /usr/local/lib/tsswarm/install.sh":
      /run install\.sh from the unpacked archive/,
  };
  for (const [script, sentence] of Object.entries(refusals)) {
    const copy = 'cp -R "$PWD" /run/copy; cd /run/copy';
    const { code, stderr } = await onMachine(`${copy}; ${script}`);
    assert.equal(code, 1, stderr);
    assert.match(stderr, sentence);
  }
});

test("apt installs a rebuild, whose version sorts between the releases around it", async () => {
  const { code, stdout, stderr } = await onMachine(`${DPKG_MACHINE}
    for name in libc6 libgcc-s1 libstdc++6 init-system-helpers util-linux; do
      printf 'Package: %s\\nStatus: install ok installed\\nVersion: 99\\nArchitecture: all\\n\\n' $name
    done > /var/lib/dpkg/status
    rm -r /etc/apt/*; mkdir -p /var/lib/apt/lists/partial /run/apt/archives/partial
    install() { apt-get -o Dir::Cache=/run/apt -o Dir::Log=/run/apt install -y $1/tsswarm_*.deb >&2; }
    install $0/earlier; install $0; install $0/earlier || cat /usr/lib/tsswarm/package-version
    dpkg --compare-versions ${version} gt ${VERSION}; dpkg --compare-versions ${version} lt ${VERSION}.1
    ls /etc/needrestart/conf.d/tsswarm.conf; dpkg --remove tsswarm >&2; find /run/new -type f`);
  assert.equal(code, 0, stderr);
  assert.equal(stdout, `${version}\n/etc/needrestart/conf.d/tsswarm.conf\n`);
});

test("the rpms restart the daemon once per upgrade, and reject a downgrade and an unsafe removal", async () => {
  const { code, stdout, stderr } = await onMachine(`mkdir -p /etc/rpm /run/systemd/system
    echo '%_dbpath /var/lib/rpm' > /etc/rpm/macros
    echo '#!/bin/sh
      case $* in
        "is-active tsswarmd") echo $STATE ;;
        *is-*) [ "$STATE" != disabled ] ;;
        *tsswarmd.service) echo "$*" | grep -Eo "enable|disable|restart|stop" ;;
      esac' > /usr/bin/systemctl; chmod +x /usr/bin/systemctl
    rpm -i ${standInRpm(folder, RPM_BASE)} $0/earlier/*.rpm
    rpm -U $0/*.rpm; readlink /run/docker.sock
    ./install.sh || rpm -U --oldpackage $0/earlier/tsswarm-[0-9]*.rpm || STATE=active rpm -e --nodeps tsswarm ||
      cat /usr/lib/tsswarm/package-version
    rpm --verify tsswarm
    STATE=disabled TSSWARM_ALLOW_DOWNGRADE=1 rpm -U --oldpackage $0/earlier/*.rpm; cat /usr/lib/tsswarm/package-version
    rpm -e tsswarm tsswarm-docker; find /run/new -name '*tsswarm*' ! -type c; test ! -L /run/docker.sock
    mkdir -p /usr/local/lib/tsswarm; ! rpm -i $0/tsswarm-[0-9]*.rpm`);
  assert.equal(code, 0, stdout + stderr);
  assert.equal(stdout, `enable\nrestart\nrestart\ntsswarm/docker.sock\n${version}\n${VERSION}-9\nstop\ndisable\n`);
  assert.match(stderr, /installed as an rpm.*ALLOW_DOWNGRADE.*containers may be running.*in \/usr\/local first/s);
});

test("install.sh upgrades an earlier build, removes its leftovers, and downgrades only on request", async () => {
  const { code, stdout, stderr } = await onMachine(`at=/usr/local/lib/tsswarm; mkdir -p $at
    echo ${VERSION}-9 > $at/package-version; echo /etc/leftover | tee /etc/leftover > $at/installed-files
    ./install.sh >&2; test ! -e /etc/leftover; test -s /etc/needrestart/conf.d/tsswarm.conf
    echo 99.0.0-1 > $at/package-version; ./install.sh || cat $at/package-version
    TSSWARM_ALLOW_DOWNGRADE=1 ./install.sh >&2; cat $at/package-version`);
  assert.equal(code, 0, stderr);
  assert.equal(stdout, `99.0.0-1\n${version}\n`);
});

test("install.sh restarts a daemon that started from the old files during the installation", async () => {
  const { code, stdout, stderr } = await onMachine(`mkdir -p /usr/local/lib/tsswarm /run/systemd/system
    echo '#!/bin/sh
      case $* in
        "is-active tsswarmd") [ -e /usr/local/bin/tsswarmd ] && echo activating || echo inactive ;;
        restart*) echo "$*" ;;
      esac' > /usr/bin/systemctl; chmod +x /usr/bin/systemctl
    ./install.sh`);
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^restart tsswarmd$/m);
});

test("the binaries that use the host's libraries need only those of glibc 2.28 and GCC 8", async () => {
  const list = `find "$0"/tsswarm-*/ -name haproxy -prune -o -type f -exec readelf -VW {} + 2> /dev/null | grep Name:`;
  const needed = await must(["sh", "-c", list, folder]);
  for (const [prefix, limit] of Object.entries({ GLIBC_2: 28, "GLIBCXX_3.4": 25, "CXXABI_1.3": 11 })) {
    const minors = needed.match(new RegExp(`(?<=${prefix}\\.)\\d+`, "g"))?.map(Number) ?? [Infinity];
    assert.ok(Math.max(...minors) <= limit, needed);
  }
});

test("an unknown architecture, format or revision is rejected", async () => {
  for (const [flag, error] of Object.entries({
    "--arch=riscv64": /^invalid architecture "riscv64": this host builds for .*arm64\n$/,
    "--format=deb,apk": /^invalid format "deb,apk": use /,
    "--revision=1-2": /^invalid revision "1-2": use /,
  })) {
    const { code, stderr } = await runProgram([process.execPath, MAIN, flag, "--out", folder]);
    assert.match(stderr, error);
    assert.equal(code, 1);
  }
});

test("the same sources and revision give the same packages, which SHA256SUMS lists", async () => {
  const again = join(folder, "again");
  const flags = ["--out", again, "--revision", version.slice(VERSION.length + 1)];
  await must(["sh", "-c", 'umask 077; TZ=Asia/Tokyo exec "$0" "$@"', process.execPath, MAIN, ...flags]);
  const checked = await must(["env", "-C", again, "sha256sum", "--check", join(folder, "SHA256SUMS")]);
  assert.equal(checked.match(/: OK$/gm)?.length, 5);
});
