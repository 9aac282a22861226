// Installs and builds what a fresh clone needs: Debian packages, npm dependencies with the pinned Node, generated code, native
// binaries and the bundle. This is plain JavaScript because the system's Node may be old. Each step records a hash of its inputs
// and is skipped while they are unchanged.
//
//     node deploy/setup.mjs PROFILE      (see PACKAGES)

import { execFile, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const ROOT = fileURLToPath(new URL("..", import.meta.url));
const STAMPS = join(ROOT, "node_modules/.cache/tsswarm");

const BUILD = ["gcc", "make", "libc6-dev", "busybox-static"];
/** The programs that move, back up and replicate volumes. */
const VOLUME_ENGINES = ["rsync", "restic", "btrfs-progs"];
/** A lab needs more than the daemon: it links nodes with iproute2 and partitions them with nft. */
const RUN = [...BUILD, "curl", "iproute2", "nftables", "util-linux", "wireguard-go", ...VOLUME_ENGINES];
/** `npm run package` sets the library path of Node with patchelf. */
const PACKAGING = ["patchelf", "rpm"];
const TEST = [...RUN, "attr", "e2fsprogs", "libcap2-bin", "redis-tools", "git", "openssl", ...PACKAGING, "xz-utils"];
/** What `npm run package -- --arch arm64` needs on amd64. */
const CROSS = ["gcc-aarch64-linux-gnu", "libc6-dev-arm64-cross"];
const BROWSER = ["chromium", "fonts-liberation"];
const POSTGRES_LIBRARIES = ["libpq5", "libicu72", "libxml2", "libreadline8"];
const WORDPRESS_LIBRARIES = ["libaprutil1", "libargon2-1", "libsodium23", "libxml2"];
const MARIADB_LIBRARIES = ["libaio1", "libnuma1", "liburing2"];
/** The Debian packages of each profile. `check` stops after the generated code, which is all that static checks need. */
const PACKAGES = {
  // The pinned Node links to it. For the other profiles, gcc brings it.
  check: ["libatomic1"],
  build: BUILD,
  cross: [...BUILD, ...CROSS],
  unit: [...BUILD, "git", ...PACKAGING, "xz-utils"],
  fuzz: [...BUILD, "clang", "libclang-rt-dev"],
  run: RUN,
  package: [...RUN, ...PACKAGING],
  test: TEST,
  cluster: [...TEST, "python3-docker", "musl-tools", ...BROWSER, ...POSTGRES_LIBRARIES],
  network: [
    ...RUN,
    "wrk",
    "dbus-daemon",
    "dbus-system-bus-common",
    "python3-dbus",
    "python3-gi",
    "systemd",
    "procps",
    "e2fsprogs",
  ],
  images: TEST,
  compose: TEST,
  docker: [...TEST, "python3-cryptography", "python3-docker", "python3-yaml", ...POSTGRES_LIBRARIES],
  migrate: [...TEST, ...POSTGRES_LIBRARIES],
  http: [...TEST, "wrk", ...BROWSER],
  stateful: [...RUN, "git", "e2fsprogs", "mmdebstrap", ...POSTGRES_LIBRARIES],
  volumes: [...TEST, "fuse3", "acl", "openssh-client", ...BROWSER, ...POSTGRES_LIBRARIES],
  security: [...TEST, "wireguard-tools", "tcpdump", "vde-wirefilter", "vdeplug", "nginx-light", ...POSTGRES_LIBRARIES],
  apps: [...RUN, ...BROWSER, ...WORDPRESS_LIBRARIES, ...MARIADB_LIBRARIES, "git", "openssl", ...POSTGRES_LIBRARIES],
  vm: [
    ...RUN,
    "qemu-system-x86",
    "qemu-system-arm",
    "mmdebstrap",
    ...PACKAGING,
    "e2fsprogs",
    "kmod",
    "openssh-client",
    "tcpdump",
    ...POSTGRES_LIBRARIES,
  ],
  bench: [
    ...RUN,
    "crun",
    "etcd-server",
    "iperf3",
    "nginx-light",
    "patchelf",
    "wireguard-tools",
    "wrk",
    "openssh-client",
    ...BROWSER,
    ...POSTGRES_LIBRARIES,
  ],
};

/** Profiles that run no containers, so they need neither root nor kernel features. */
const ROOTLESS = ["check", "build", "cross", "unit", "fuzz"];

const IPTABLES = ["iptables", "libip4tc2", "libip6tc2", "libnfnetlink0", "libnetfilter-conntrack3"];
const erlang = (name) => `erlang-${name}`;

/** Packages by cache directory. They are only unpacked, because installing them would start servers. */
const UNPACKED = {
  "registry-tools": ["docker-registry", "skopeo", "libgpgme11", "libassuan0", "libdevmapper1.02.1"],
  "image-peers": ["docker.io", "containerd", "runc", "umoci"],
  "build-peers": ["podman", "buildah", "conmon", "runc", "libsubid4", "libglib2.0-0"],
  iptables: IPTABLES,
  firewalls: [
    ...IPTABLES,
    "ufw",
    "firewalld",
    ...["firewall", "nftables", "jsonschema", "pyrsistent", "attr"].map((name) => `python3-${name}`),
  ],
  firewalld: ["firewalld", "python3-firewall"],
  dockerd: ["docker.io", "docker-cli", "containerd"],
  runc: ["runc"],
  apparmor: ["apparmor"],
  "zfs-fuse": ["zfs-fuse", "fuse", "libfuse2", "libaio1", "libtirpc3"],
  "log-collectors": [
    "rsyslog",
    "libestr0",
    "libfastjson4",
    "systemd",
    "libsystemd-shared",
    "libkmod2",
    "libip4tc2",
    "libapparmor1",
    "libseccomp2",
  ],
  ansible: [
    "ansible",
    "ansible-core",
    ...["jinja2", "jsondiff", "markupsafe", "packaging", "resolvelib"].map((name) => `python3-${name}`),
  ],
  pebble: ["pebble"],
  "pebble-ari": ["pebble"],
  bind: [
    "bind9",
    "bind9-dnsutils",
    "bind9-libs",
    "libfstrm0",
    "libjemalloc2",
    "libjson-c5",
    "liblmdb0",
    "libmaxminddb0",
    "libprotobuf-c1",
    "libuv1",
  ],
  keepalived: [
    "keepalived",
    "libglib2.0-0",
    "libnl-3-200",
    "libnl-genl-3-200",
    "libpci3",
    "libperl5.36",
    "libsensors5",
    "libsnmp40",
    "libwrap0",
  ],
  caddy: ["caddy"],
  sshd: ["openssh-server", "libwrap0"],
  prometheus: ["prometheus"],
  postgresql: ["postgresql-15", "postgresql-client-15"],
  etcd: ["etcd-server", "etcd-client"],
  mariadb: ["mariadb-server-core"],
  wordpress: [
    "wordpress",
    "wordpress-theme-twentytwentythree",
    "libjs-underscore",
    "apache2-bin",
    "libapache2-mod-php8.2",
    "php8.2-common",
    "php8.2-mysql",
    "media-types",
    "tzdata",
  ],
  rabbitmq: [
    "rabbitmq-server",
    ...["base", "asn1", "crypto", "eldap", "inets", "mnesia", "os-mon", "parsetools", "public-key"].map(erlang),
    ...["runtime-tools", "ssl", "syntax-tools", "tools", "xmerl"].map(erlang),
  ],
};

/** The keys of UNPACKED that come from a newer Debian suite than the host's. */
const SUITES = { dockerd: "forky", firewalld: "trixie", "pebble-ari": "trixie" };

/** The keys of UNPACKED that each profile needs. */
const TOOLS = {
  test: ["apparmor", "sshd"],
  cluster: ["prometheus", "postgresql", "pebble", "zfs-fuse"],
  http: ["bind", "keepalived", "pebble", "pebble-ari"],
  network: ["image-peers", "firewalls", "firewalld"],
  images: ["registry-tools", "build-peers", "dockerd", "runc"],
  docker: ["dockerd", "log-collectors", "runc", "ansible", "postgresql"],
  compose: ["dockerd", "runc", "iptables"],
  migrate: ["dockerd", "image-peers", "runc", "iptables", "postgresql", "registry-tools"],
  stateful: ["postgresql", "etcd", "rabbitmq"],
  volumes: ["postgresql", "registry-tools", "sshd"],
  security: ["postgresql", "dockerd"],
  apps: ["mariadb", "wordpress", "postgresql"],
  vm: ["postgresql"],
  bench: ["registry-tools", "build-peers", "image-peers", "dockerd", "runc", "caddy", "pebble", "postgresql", "sshd"],
};

const BUILDX = { dir: "buildx", name: "docker-buildx", version: "0.34.1" };
const COMPOSE = { dir: "compose", name: "docker-compose", version: "5.5.1" };
const RCLONE = { dir: "rclone", name: "rclone", version: "1.73.3" };

/** Programs that Debian 12 lacks, by profile. They come from conda-forge, and tests that need a missing one are skipped. */
const CONDA = {
  images: [BUILDX],
  // Later versions of Nomad are not open source.
  bench: [BUILDX, COMPOSE, { dir: "nomad", name: "nomad", version: "1.6.3" }],
  compose: [COMPOSE],
  docker: [
    { dir: "traefik", name: "traefik", version: "3.7.1" },
    { dir: "docker-cli", name: "docker-cli", program: "docker", version: "29.5.2" },
  ],
  cluster: [RCLONE, { dir: "actionlint", name: "actionlint", version: "1.7.12" }],
  http: [{ dir: "oauth2-proxy", name: "oauth2-proxy", version: "7.15.1" }],
  volumes: [RCLONE],
  apps: [{ dir: "postgresql-next", name: "postgresql", program: "postgres", version: "18.6" }],
  vm: [RCLONE],
};

const NEXT = ["next@16.5.3", "react@19.3.1", "react-dom@19.3.1"];

/** The last line overrides flags inherited from an npm that runs "prepare": `npm pack --dry-run`, `npm install --global`. */
const NPM_FLAGS = [
  "--ignore-scripts",
  "--prefer-offline",
  "--no-audit",
  "--no-fund",
  "--loglevel=error",
  "--include=dev",
  "--include=optional",
  "--no-dry-run",
  "--no-global",
];

function log(message) {
  console.error(`tsswarm setup: ${message}`);
}

function fail(message) {
  log(message);
  process.exit(1);
}

/** Rejects with the output of the command if it fails. */
async function run(command, args, options = {}) {
  const running = promisify(execFile)(command, args, { cwd: ROOT, maxBuffer: Infinity, ...options });
  running.child.stdin?.end();
  await running.catch((error) => {
    throw new Error(`${error.message}\n${error.stdout ?? ""}`.trimEnd(), { cause: error });
  });
}

/** Waits for all tasks before it exits on a failure, so that no installation is left running. */
async function complete(...tasks) {
  const errors = (await Promise.allSettled(tasks)).flatMap(({ reason }) => reason?.message ?? []);
  if (errors.length > 0) fail(errors.join("\n"));
}

/** Lists the matching files below the directories, except generated ones. */
function filesBelow(dirs, matches) {
  const found = [];
  const walk = (dir) => {
    for (const entry of readdirSync(join(ROOT, dir), { withFileTypes: true })) {
      const path = `${dir}/${entry.name}`;
      if (entry.isDirectory()) {
        if (!["node_modules", "gen"].includes(entry.name) && path !== "native/build") walk(path);
      } else if (matches(path)) found.push(path);
    }
  };
  for (const dir of dirs) walk(dir);
  return found.sort();
}

function hashOf(files) {
  const hash = createHash("sha256");
  for (const file of files) hash.update(`${file}\0`).update(readFileSync(join(ROOT, file)));
  return hash.digest("hex");
}

/** Runs `make` unless the inputs are unchanged since it last succeeded and all outputs exist. */
async function step({ name, inputs, outputs, make }) {
  const stamp = join(STAMPS, name);
  const now = hashOf(inputs);
  const fresh = outputs.every((output) => existsSync(join(ROOT, output)));
  if (fresh && existsSync(stamp) && readFileSync(stamp, "utf8") === now) return;
  log(name);
  await make();
  mkdirSync(STAMPS, { recursive: true });
  writeFileSync(stamp, now);
}

function missingPackages(wanted) {
  if (wanted.length === 0) return [];
  const query = spawnSync("dpkg-query", ["-W", "-f=${Package} ${db:Status-Abbrev}\n", ...wanted], { encoding: "utf8" });
  if (query.error) {
    log(`dpkg not found; make sure that the equivalents of these Debian packages are installed: ${wanted.join(" ")}`);
    return [];
  }
  const installed = new Set(
    query.stdout
      .split("\n")
      .filter((line) => / ii/.test(line))
      .map((line) => line.split(" ")[0]),
  );
  return wanted.filter((name) => !installed.has(name));
}

async function installPackages(names) {
  if (names.length === 0) return;
  log(`installing Debian packages ${names.join(" ")}`);
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  await run("apt-get", ["-q", "update"], { env });
  await run("apt-get", ["-q", "install", "-y", "--no-install-recommends", ...names], { env });
}

/** Returns the first required kernel feature that is missing. */
function missingInKernel() {
  const filesystems = readFileSync("/proc/filesystems", "utf8");
  for (const namespace of ["mnt", "pid", "net", "uts", "ipc", "cgroup"]) {
    if (!existsSync(`/proc/self/ns/${namespace}`)) return `${namespace} namespaces`;
  }
  if (!/cgroup/.test(filesystems)) return "cgroups";
  if (!/^Seccomp:/m.test(readFileSync("/proc/self/status", "utf8"))) return "seccomp";
  return undefined;
}

/** Returns options that make apt use only the suite, with its state in `dir`, so that the host's apt is unaffected. */
function aptOptionsFor(suite, dir) {
  const keyring = "/usr/share/keyrings/debian-archive-keyring.gpg";
  mkdirSync(join(dir, "lists/partial"), { recursive: true });
  writeFileSync(join(dir, "sources.list"), `deb [signed-by=${keyring}] http://deb.debian.org/debian ${suite} main\n`);
  return [
    `Dir::Etc::SourceList=${dir}/sources.list`,
    "Dir::Etc::SourceParts=-",
    `Dir::State::Lists=${dir}/lists`,
    `Dir::Cache=${dir}`,
  ].flatMap((option) => ["-o", option]);
}

/** Updating the package lists is slow, so it is done only if they turn out to be missing or outdated. */
function withPackageLists(download, options = ["-q"]) {
  return download().catch(() => run("apt-get", [...options, "update"]).then(download));
}

/** Unpacks programs for tests and benchmarks. test/support/setup-cache.ts locates them. */
async function unpackTools(name) {
  const dir = join(STAMPS, name);
  if (existsSync(dir)) return;
  log(`unpacking ${UNPACKED[name].join(" ")}`);
  const draft = mkdtempSync(`${dir}.`);
  const options = ["-q", ...(name in SUITES ? aptOptionsFor(SUITES[name], join(draft, "apt")) : [])];
  await withPackageLists(() => run("apt-get", [...options, "download", ...UNPACKED[name]], { cwd: draft }), options);
  const debs = readdirSync(draft).filter((file) => file.endsWith(".deb"));
  for (const deb of debs) await run("dpkg-deb", ["-x", deb, "root"], { cwd: draft });
  renameSync(join(draft, "root"), dir);
  rmSync(draft, { recursive: true });
}

/** Unpacks HAProxy as the packages bundle it, or that of another Debian suite. native/haproxy.ts finds the former. */
async function bundleHaproxy(...suite) {
  const name = ["haproxy", ...suite, process.arch === "x64" ? "amd64" : process.arch].join("-");
  const [wrapper, source] = [join(STAMPS, name, "haproxy"), join(ROOT, "deploy/packaging/haproxy/wrapper.sh")];
  if (existsSync(wrapper) && readFileSync(wrapper).equals(readFileSync(source))) return;
  if (!existsSync("/etc/debian_version")) throw new Error("this host is not based on Debian");
  log(`unpacking ${name}`);
  await run(join(ROOT, NODE), ["deploy/packaging/haproxy/main.ts", ...suite]);
}

function continueWithoutHaproxy(error) {
  log(`continuing without HAProxy; to serve routes, install version 3.0 or later on this host: ${error.message}`);
}

/** Installs Next.js for test/apps/, apart from the project's dependencies. */
async function installNext() {
  const dir = join(STAMPS, "next");
  if (existsSync(dir)) return;
  log(`installing ${NEXT.join(" ")}`);
  const draft = mkdtempSync(`${dir}.`);
  await run("npm", ["install", "--prefix", draft, "--save-exact", ...NPM_FLAGS, ...NEXT], { cwd: draft });
  renameSync(draft, dir);
}

function fetchFromConda({ dir, name, program = name, version }) {
  const prefix = join(STAMPS, dir);
  if (existsSync(join(prefix, "bin", program))) return;
  log(`installing ${name} ${version} from conda-forge`);
  const args = ["create", "-q", "-y", "-p", prefix, "--override-channels", "-c", "conda-forge", `${name}=${version}`];
  const { error, status, stderr } = spawnSync("micromamba", args, { encoding: "utf8", timeout: 300_000 });
  if (status !== 0) log(`continuing without ${name}, because micromamba failed: ${error?.message ?? stderr}`);
}

if (process.platform !== "linux") fail(`unsupported platform ${process.platform}: tsswarm runs on Linux`);
if (!["x64", "arm64"].includes(process.arch))
  fail(`unsupported architecture ${process.arch}: tsswarm runs on x86-64 and arm64`);
const profile = process.argv[2] ?? "run";
if (!Object.hasOwn(PACKAGES, profile))
  fail(`unknown profile "${profile}"; expected one of ${Object.keys(PACKAGES).join(", ")}`);
const isRoot = process.getuid() === 0;
if (!ROOTLESS.includes(profile)) {
  if (!isRoot) fail("this command runs containers and needs root; run it again with sudo");
  const feature = missingInKernel();
  if (feature !== undefined) fail(`the kernel does not support ${feature}, which containers need`);
}
const packages = missingPackages(PACKAGES[profile]);
if (packages.length > 0 && !isRoot) fail(`missing Debian packages; run "sudo apt-get install ${packages.join(" ")}"`);

const NODE = "node_modules/.bin/node";
const PACKED_NODE = `node-linux-${process.arch}/bin/node`;
/** An `npm install` under an older Node omits these optional packages. */
const NATIVE_TOOLS = ["oxfmt", "oxlint"].map((name) => `@${name}/binding-linux-${process.arch}-gnu`);
await complete(
  installPackages(packages),
  step({
    name: "dependencies",
    inputs: ["package-lock.json"],
    outputs: [PACKED_NODE, ...NATIVE_TOOLS].map((path) => `node_modules/${path}`),
    make: async () => {
      // When `npm install` runs this script, it has just installed the dependencies.
      if (process.env.npm_command === "install" && existsSync(join(ROOT, "node_modules/esbuild"))) return;
      const options = `${process.env.NODE_OPTIONS ?? ""} --require ${JSON.stringify(join(ROOT, "deploy/pinned-version.cjs"))}`;
      await run("npm", ["ci", ...NPM_FLAGS], {
        env: { ...process.env, NODE_OPTIONS: options, npm_config_ignore_scripts: "true" },
      });
    },
  }),
);
// Some versions of npm (Debian's 9.2) do not create this link, through which scripts and launchers find the pinned Node.
if (!existsSync(join(ROOT, NODE))) symlinkSync(`../${PACKED_NODE}`, join(ROOT, NODE));

const protos = filesBelow(["proto"], (path) => /\.proto$|generate\.sh$/.test(path));
const generating = step({
  name: "generated code",
  inputs: [...protos, "package-lock.json"],
  outputs: ["proto/gen/control.ts"],
  make: () => run("sh", ["proto/generate.sh"]),
});
if (profile === "check") {
  await complete(generating);
  process.exit(0);
}

const nativeSources = filesBelow(["native"], (path) => /\.[ch]$|Makefile$/.test(path));
await complete(
  generating,
  step({
    name: "native build",
    inputs: nativeSources,
    outputs: [
      "tsswarm-shim",
      "tsswarm-init",
      "tsswarm-volume",
      "tsswarm-supervisor",
      "tsswarm-network.so",
      "httpd",
    ].map((name) => `native/build/${name}`),
    make: () => run("make", ["-s", `-j${cpus().length || 1}`, "-C", "native"]),
  }),
);
// An installation through npm does not include the cache directory.
const isDevelopmentBuild = profile === "build" && isRoot && process.env.npm_lifecycle_event !== "prepare";
await complete(
  (!ROOTLESS.includes(profile) || isDevelopmentBuild) && bundleHaproxy().catch(continueWithoutHaproxy),
  step({
    name: "bundle",
    inputs: [
      ...filesBelow(["proto", "native", "manager", "agent", "deploy"], (path) =>
        /\.(tsx?|mjs|css|html|svg)$/.test(path),
      ),
      ...protos,
      ...nativeSources,
      "package-lock.json",
    ],
    outputs: ["dist/tsswarm.cjs", "dist/tsswarmd.js", "dist/demo-image.tar"],
    make: () => run(join(ROOT, NODE), ["deploy/packaging/bundle.mjs"]),
  }),
);
for (const name of TOOLS[profile] ?? []) await complete(unpackTools(name));
if (profile === "http") await complete(bundleHaproxy("bookworm"), bundleHaproxy("forky"));
for (const program of CONDA[profile] ?? []) fetchFromConda(program);
if (profile === "apps") await complete(installNext());
