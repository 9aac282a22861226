// Brings everything a fresh machine lacks: Debian packages, the npm dependencies with the pinned Node, generated code, the
// native build, the bundle. Plain JavaScript, because the Node that runs it may be an old one. Each step has a stamp of its
// inputs, so that a second run only reads files. Arguments: the profile (build, run, test, network, images, stateful, vm, bench) decides which packages
// are needed. `build` makes dist/ and no more: npm runs it (package.json, "prepare") to make a package of a clone.

import { spawnSync } from "node:child_process";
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
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("..", import.meta.url));
const STAMPS = join(ROOT, "node_modules/.cache/tsswarm");

const BUILD = ["gcc", "make", "libc6-dev", "busybox-static"];
/** A lab needs more than the daemon: its wires are made with iproute2 and cut with nft. */
const RUN = [...BUILD, "curl", "iproute2", "nftables", "util-linux"];
/** What each profile runs, by Debian package. */
const PACKAGES = {
  check: [],
  build: BUILD,
  unit: [...BUILD, "git", "xz-utils"],
  run: RUN,
  test: [...RUN, "redis-tools", "git", "xz-utils", "python3-docker"],
  network: [...RUN, "wrk"],
  images: RUN,
  stateful: [...RUN, "git", "libpq5", "libicu72", "libxml2", "libreadline8"],
  vm: [...RUN, "qemu-system-x86", "mmdebstrap", "e2fsprogs"],
  bench: [...RUN, "crun", "etcd-server", "iperf3", "nginx-light", "wrk"],
};

const erlang = (name) => `erlang-${name}`;

/** Unpacked and not installed, by folder: installing the registry, Docker or a database would start a server. */
const UNPACKED = {
  "registry-tools": ["docker-registry", "skopeo", "libgpgme11", "libassuan0", "libdevmapper1.02.1"],
  "image-peers": ["docker.io", "containerd", "runc", "umoci"],
  "build-peers": ["podman", "buildah", "conmon", "runc", "libsubid4", "libglib2.0-0"],
  prometheus: ["prometheus"],
  postgresql: ["postgresql-15", "postgresql-client-15"],
  etcd: ["etcd-server", "etcd-client"],
  rabbitmq: [
    "rabbitmq-server",
    ...["base", "asn1", "crypto", "eldap", "inets", "mnesia", "os-mon", "parsetools", "public-key"].map(erlang),
    ...["runtime-tools", "ssl", "syntax-tools", "tools", "xmerl"].map(erlang),
  ],
};

const BUILDX = "docker-buildx=0.34.1";

/** The last line undoes what the npm that runs us ("prepare") was told for itself: `npm pack --dry-run`, `npm install --global`. */
const NPM_FLAGS = [
  ...["--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund", "--loglevel=error"],
  ...["--include=dev", "--include=optional", "--no-dry-run", "--no-global"],
];

function fail(sentence) {
  console.error(`tsswarm set-up: ${sentence}`);
  process.exit(1);
}

function run(command, args, options = {}) {
  const result = spawnSync(command, args, {
    cwd: ROOT,
    stdio: ["ignore", "pipe", "pipe"],
    encoding: "utf8",
    ...options,
  });
  if (result.error) fail(`cannot run ${command}: ${result.error.message}`);
  if (result.status !== 0) {
    fail(`${command} ${args.join(" ")} failed:\n${result.stdout ?? ""}${result.stderr ?? ""}`);
  }
  return result.stdout;
}

/** Every file below the folders, without what is made from others. */
function filesBelow(folders, matches) {
  const found = [];
  const walk = (folder) => {
    for (const entry of readdirSync(join(ROOT, folder), { withFileTypes: true })) {
      const path = `${folder}/${entry.name}`;
      if (entry.isDirectory()) {
        if (!["node_modules", "gen"].includes(entry.name) && path !== "native/build") walk(path);
      } else if (matches(path)) found.push(path);
    }
  };
  for (const folder of folders) walk(folder);
  return found.sort();
}

function hashOf(files) {
  const hash = createHash("sha256");
  for (const file of files) hash.update(`${file}\0`).update(readFileSync(join(ROOT, file)));
  return hash.digest("hex");
}

/** Runs `make` unless its inputs are as they were when it last succeeded and all `outputs` exist. */
function step({ name, inputs, outputs, make }) {
  const stamp = join(STAMPS, name);
  const now = hashOf(inputs);
  const fresh = outputs.every((output) => existsSync(join(ROOT, output)));
  if (fresh && existsSync(stamp) && readFileSync(stamp, "utf8") === now) return;
  console.error(`tsswarm set-up: ${name}`);
  make();
  mkdirSync(STAMPS, { recursive: true });
  writeFileSync(stamp, now);
}

function installPackages(profile) {
  const wanted = PACKAGES[profile];
  if (wanted === undefined) fail(`no profile ${profile}; there are ${Object.keys(PACKAGES).join(", ")}.`);
  if (wanted.length === 0) return;
  const query = spawnSync("dpkg-query", ["-W", "-f=${Package} ${db:Status-Abbrev}\n", ...wanted], { encoding: "utf8" });
  if (query.error) {
    console.error(`tsswarm set-up: this is no Debian; it needs what is in Debian's packages ${wanted.join(" ")}`);
    return;
  }
  const installed = new Set(
    query.stdout
      .split("\n")
      .filter((line) => / ii/.test(line))
      .map((line) => line.split(" ")[0]),
  );
  const missing = wanted.filter((name) => !installed.has(name));
  if (missing.length === 0) return;
  if (!isRoot)
    fail(`this needs the Debian packages ${missing.join(", ")}: run "apt-get install ${missing.join(" ")}" as root.`);
  console.error(`tsswarm set-up: Debian packages ${missing.join(" ")}`);
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  run("apt-get", ["-q", "update"], { env });
  run("apt-get", ["-q", "install", "-y", "--no-install-recommends", ...missing], { env });
}

/** The first thing missing of what no installation can bring. */
function missingInKernel() {
  const filesystems = readFileSync("/proc/filesystems", "utf8");
  if (!/\toverlay$/m.test(filesystems) && spawnSync("modprobe", ["overlay"]).status !== 0) return "overlayfs";
  for (const namespace of ["mnt", "pid", "net", "uts", "ipc", "cgroup"]) {
    if (!existsSync(`/proc/self/ns/${namespace}`)) return `${namespace} namespaces`;
  }
  if (!/cgroup/.test(filesystems)) return "control groups";
  if (!/^Seccomp:/m.test(readFileSync("/proc/self/status", "utf8"))) return "seccomp";
  return undefined;
}

if (process.platform !== "linux") fail(`tsswarm runs on Linux; this is ${process.platform}.`);
if (!["x64", "arm64"].includes(process.arch)) fail(`tsswarm runs on x86-64 and arm64; this is ${process.arch}.`);
const profile = process.argv[2] ?? "run";
const isRoot = process.getuid() === 0;
if (!["check", "build", "unit"].includes(profile)) {
  if (!isRoot) fail("root is needed (containers are made here): run it again with sudo.");
  const missing = missingInKernel();
  if (missing !== undefined) fail(`this kernel has no ${missing}, which containers need.`);
}
installPackages(profile);

/** Brings the programs that tests and benchmarks run (test/support/registry/tools.ts finds them). */
function unpackTools(name) {
  const folder = join(STAMPS, name);
  if (existsSync(folder)) return;
  console.error(`tsswarm set-up: unpacking ${UNPACKED[name].join(" ")}`);
  const half = mkdtempSync(`${folder}.`);
  run("apt-get", ["-q", "update"]);
  run("apt-get", ["-q", "download", ...UNPACKED[name]], { cwd: half });
  for (const name of readdirSync(half)) {
    run("dpkg-deb", ["-x", name, "root"], { cwd: half });
  }
  renameSync(join(half, "root"), folder);
  rmSync(half, { recursive: true });
}

/** Debian 12 has no buildx, and conda-forge has. Without it, the tests that need it are skipped and say so. */
function fetchBuildx() {
  const folder = join(STAMPS, "buildx");
  if (existsSync(join(folder, "bin/docker-buildx"))) return;
  console.error(`tsswarm set-up: ${BUILDX} from conda-forge`);
  const words = ["create", "-q", "-y", "-p", folder, "--override-channels", "-c", "conda-forge", BUILDX];
  const { error, status, stderr } = spawnSync("micromamba", words, { encoding: "utf8", timeout: 300_000 });
  if (status !== 0)
    console.error(`tsswarm set-up: continuing without buildx, as micromamba failed: ${error?.message ?? stderr}`);
}

const NODE = "node_modules/.bin/node";
const PACKED_NODE = `node-linux-${process.arch}/bin/node`;
/** What an npm under an older Node leaves out, when it is not ours that calls it. */
const NATIVE_TOOLS = ["oxfmt", "oxlint"].map((name) => `@${name}/binding-linux-${process.arch}-gnu`);
step({
  name: "dependencies",
  inputs: ["package-lock.json"],
  outputs: [PACKED_NODE, ...NATIVE_TOOLS].map((path) => `node_modules/${path}`),
  make: () => {
    // `npm install` has just brought them when it runs us.
    if (process.env.npm_command === "install" && existsSync(join(ROOT, "node_modules/esbuild"))) return;
    const options = `${process.env.NODE_OPTIONS ?? ""} --require ${JSON.stringify(join(ROOT, "deploy/pinned-version.cjs"))}`;
    run("npm", ["ci", ...NPM_FLAGS], {
      env: { ...process.env, NODE_OPTIONS: options, npm_config_ignore_scripts: "true" },
    });
  },
});
// Some npms (Debian's 9.2) do not link it. Here all programs of the project find it, and the scripts of package.json by their path.
if (!existsSync(join(ROOT, NODE))) symlinkSync(`../${PACKED_NODE}`, join(ROOT, NODE));
const protos = filesBelow(["proto"], (path) => /\.proto$|generate\.sh$/.test(path));
step({
  name: "generated code",
  inputs: [...protos, "package-lock.json"],
  outputs: ["proto/gen/control.ts"],
  make: () => run("sh", ["proto/generate.sh"]),
});
if (profile === "check") process.exit(0);
const programs = filesBelow(["native"], (path) => /\.[ch]$|Makefile$/.test(path));
step({
  name: "native build",
  inputs: programs,
  outputs: ["tsswarm-shim", "tsswarm-init", "tsswarm-volume", "httpd"].map((name) => `native/build/${name}`),
  make: () => run("make", ["-s", "-C", "native"]),
});
step({
  name: "bundle",
  inputs: [
    ...filesBelow(["proto", "native", "manager", "agent", "deploy"], (path) => /\.ts$|\.mjs$/.test(path)),
    ...protos,
    ...programs,
    "package-lock.json",
  ],
  outputs: ["dist/tsswarm.js", "dist/tsswarmd.js", "dist/demo-image.tar"],
  make: () => run(join(ROOT, NODE), ["deploy/bundle.mjs"]),
});
if (["images", "bench"].includes(profile)) for (const name of ["registry-tools", "build-peers"]) unpackTools(name);
if (profile === "images") fetchBuildx();
if (profile === "test") unpackTools("prometheus");
if (profile === "stateful") for (const name of ["postgresql", "etcd", "rabbitmq"]) unpackTools(name);
if (["network", "bench"].includes(profile)) unpackTools("image-peers");
