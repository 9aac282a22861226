// Tests the OCI spec generated from a task and its image.

import assert from "node:assert/strict";
import { test } from "node:test";
import { specDevices } from "../../../../agent/container/spec/devices.ts";
import { changedResources } from "../../../../agent/container/spec/limits.ts";
import { valuesV2 } from "../../../../native/cgroup/v2-limits.ts";
import type { ImageConfig } from "../../../../agent/container/spec/process.ts";
import { runtimeSpec } from "../../../../agent/container/spec/spec.ts";
import type { RuntimeSpec } from "../../../../native/index.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { MachineOptions } from "../../../../proto/gen/containers.ts";
import { ContainerSpec, Mount, Mount_Type, Resources, type Ulimit } from "../../../../proto/gen/specs.ts";

const ID = "ab".repeat(32);

interface Given {
  readonly container?: Partial<ContainerSpec>;
  readonly limits?: Partial<Resources>;
  readonly options?: Partial<MachineOptions>;
  readonly image?: ImageConfig;
  readonly onHostNetwork?: boolean;
  readonly defaultUlimits?: readonly Ulimit[];
}

function specOf({
  container = {},
  limits = {},
  options = {},
  image = { Cmd: ["/bin/sh"] },
  onHostNetwork = false,
  defaultUlimits = [],
}: Given = {}): RuntimeSpec {
  return runtimeSpec({
    request: {
      id: ID,
      title: "web",
      spec: { ...ContainerSpec.create({ image: "web:1" }), ...container },
      limits: { ...Resources.create(), ...limits },
      options: { ...MachineOptions.create(), ...options },
      variables: {},
      annotations: {},
      network: { taskId: "", networks: [], ports: [], dnsServers: [] },
    },
    image: { config: { config: image } },
    cgroupParent: "/tsswarm",
    hostname: "host1",
    dir: "/state/containers/x",
    onHostNetwork,
    defaultUlimits,
    maskedPaths: ["/sys/devices/system/cpu/cpu0/thermal_throttle"],
  });
}

function refuses(given: Given, words: RegExp): void {
  assert.throws(
    () => specOf(given),
    (error) => isSwarmError(error, "InvalidArgument") && words.test(error.message),
  );
}

test("uses the image's command line unless the service overrides it", () => {
  const image = { Entrypoint: ["/entry"], Cmd: ["serve", "--all"] };
  const cases: readonly (readonly [Partial<ContainerSpec>, readonly string[]])[] = [
    [{}, ["/entry", "serve", "--all"]],
    [{ args: ["other"] }, ["/entry", "other"]],
    [{ command: ["/mine"] }, ["/mine"]],
    [{ command: ["/mine"], args: ["x"] }, ["/mine", "x"]],
  ];
  for (const [container, args] of cases) assert.deepEqual(specOf({ container, image }).process.args, args);
  assert.deepEqual(specOf({ image: { Entrypoint: null, Cmd: ["a", "b"] } }).process.args, ["a", "b"]);
  // Both an image and a service can clear an inherited entrypoint.
  assert.deepEqual(specOf({ image: { Entrypoint: [""], Cmd: ["a", "b"] } }).process.args, ["a", "b"]);
  assert.deepEqual(specOf({ image, container: { command: [""], args: ["x"] } }).process.args, ["x"]);
  refuses({ image, container: { command: [""] } }, /No command specified/);
  refuses({ image: { Entrypoint: ["", "a"], Cmd: ["b"] } }, /No command specified/);
  refuses({ image: { Entrypoint: null } }, /No command specified: image web:1/);
  refuses({ image: { Cmd: [""] } }, /No command specified/);
});

test("the image's environment overrides the defaults, and the service's overrides both", () => {
  const image = { Cmd: ["x"], Env: ["PATH=/opt/bin", "A=image", "B=image", "C=image"] };
  const { process } = specOf({ image, container: { env: ["A=service", "C", "D=a=b"] } });
  assert.deepEqual(process.env, ["PATH=/opt/bin", "HOSTNAME=host1", "A=service", "B=image", "D=a=b"]);
  const plain = specOf({ container: { tty: true } }).process;
  assert.match(plain.env[0] ?? "", /^PATH=\/usr\/local\/sbin:.*:\/bin$/);
  assert.ok(plain.env.includes("TERM=xterm"));
  assert.equal(plain.terminal, true);
});

test("user, working directory and groups come from the service, or else the image", () => {
  const image = { Cmd: ["x"], User: "app:app", WorkingDir: "srv" };
  const fromImage = specOf({ image }).process;
  assert.equal(fromImage.user.username, "app:app");
  assert.equal(fromImage.user.umask, 0o022);
  assert.equal(fromImage.cwd, "/srv");
  const own = specOf({ image, container: { user: "1000", dir: "/data", groups: ["44", "100"] } }).process;
  assert.equal(own.user.username, "1000");
  assert.equal(own.cwd, "/data");
  assert.deepEqual(own.user.additionalGids, [44, 100]);
  assert.equal(specOf().process.cwd, "/");
  refuses({ container: { groups: ["video"] } }, /"video" must be a number/);
});

test("capabilities also determine the seccomp filter", () => {
  const plain = specOf();
  assert.equal(plain.process.capabilities?.bounding.length, 14);
  assert.equal(plain.process.noNewPrivileges, false);
  const admin = specOf({
    container: { capabilityAdd: ["SYS_ADMIN"], capabilityDrop: ["CAP_MKNOD"], noNewPrivileges: true },
  });
  assert.equal(admin.process.capabilities?.effective.includes("CAP_SYS_ADMIN"), true);
  assert.equal(admin.process.capabilities.permitted.includes("CAP_MKNOD"), false);
  assert.equal(admin.process.noNewPrivileges, true);
  const allows = (spec: RuntimeSpec, name: string): boolean =>
    (spec.linux.seccomp?.syscalls ?? []).some(
      (rule) => rule.action === "SCMP_ACT_ALLOW" && rule.args === undefined && rule.names.includes(name),
    );
  assert.ok(allows(admin, "mount") && !allows(plain, "mount"));
  refuses({ container: { capabilityAdd: ["FLY"] } }, /unknown capability "FLY"/);
});

test("ulimits become rlimits, and the error for an unknown one lists the valid names", () => {
  const ulimits = [
    { name: "nofile", soft: 1024, hard: 2048 },
    { name: "core", soft: -1, hard: -1 },
  ];
  assert.deepEqual(specOf({ container: { ulimits } }).process.rlimits, [
    { type: "RLIMIT_NOFILE", soft: 1024, hard: 2048 },
    { type: "RLIMIT_CORE", soft: -1, hard: -1 },
  ]);
  refuses({ container: { ulimits: [{ name: "files", soft: 1, hard: 1 }] } }, /"files".*nofile, nproc/);
  refuses({ container: { ulimits: [{ name: "toString", soft: 1, hard: 1 }] } }, /"toString"/);
  refuses({ container: { ulimits: [{ name: "nofile", soft: 3, hard: 2 }] } }, /soft limit 3 is above/);
  refuses({ container: { ulimits: [{ name: "nofile", soft: -1, hard: 2 }] } }, /above the hard limit/);
});

test("a service's ulimit overrides the default of the same name", () => {
  const defaultUlimits = [
    { name: "nofile", soft: 1024, hard: 4096 },
    { name: "nproc", soft: 50, hard: 50 },
  ];
  const ulimits = [{ name: "nofile", soft: 7, hard: 7 }];
  assert.deepEqual(specOf({ defaultUlimits, container: { ulimits } }).process.rlimits, [
    { type: "RLIMIT_NPROC", soft: 50, hard: 50 },
    { type: "RLIMIT_NOFILE", soft: 7, hard: 7 },
  ]);
});

test("applies no network settings to a container on the host network", () => {
  const sysctls = { "net.core.somaxconn": "512", "net/ipv4/ip_forward": "0", "kernel.shmmax": "1" };
  assert.deepEqual(specOf({ onHostNetwork: true }).linux.sysctl, {});
  assert.deepEqual(specOf({ onHostNetwork: true, container: { sysctls } }).linux.sysctl, { "kernel.shmmax": "1" });
});

test("allows only sysctls of the container's own namespaces", () => {
  const sysctls = { "net.core.somaxconn": "512", "kernel.shmmax": "1", "kernel.msgmax": "1", "kernel.sem": "1 1 1 1" };
  const set = specOf({ container: { sysctls } }).linux.sysctl ?? {};
  for (const [name, value] of Object.entries(sysctls)) assert.equal(set[name], value);
  assert.equal(set["net.ipv4.ip_unprivileged_port_start"], "0");
  assert.equal(
    specOf({ container: { sysctls: { "fs.mqueue.msg_max": "5" } } }).linux.sysctl?.["fs.mqueue.msg_max"],
    "5",
  );
  for (const name of ["kernel.hostname", "vm.swappiness", "fs.file-max", "kernel.shmfoo", "net.", "net.../kernel/x"]) {
    refuses({ container: { sysctls: { [name]: "1" } } }, /is not namespaced/);
  }
});

test("limits become resources, and without limits only device rules remain", () => {
  const { resources } = specOf({ limits: { nanoCpus: 500_000_000, memoryBytes: 64 * 2 ** 20, pids: 100 } }).linux;
  assert.deepEqual(resources?.cpu, { quota: 50_000, period: 100_000 });
  assert.deepEqual(resources.memory, { limit: 64 * 2 ** 20, swap: 128 * 2 ** 20 });
  assert.deepEqual(resources.pids, { limit: 100 });
  assert.equal(specOf({ limits: { nanoCpus: 1_000 } }).linux.resources?.cpu?.quota, 1_000);
  const none = specOf().linux.resources;
  assert.deepEqual(Object.keys(none ?? {}), ["devices"]);
  assert.deepEqual(none?.devices?.[0], { allow: false, type: "a", access: "rwm" });
  assert.ok(none.devices.some((rule) => rule.allow && rule.major === 136 && rule.minor === undefined));
});

test("a container has Docker's mounts and its own files, with parents mounted before children", () => {
  const destinations = specOf().mounts.map((mount) => mount.destination);
  assert.deepEqual([...destinations].sort(), [
    "/dev",
    "/dev/mqueue",
    "/dev/pts",
    "/dev/shm",
    "/etc/hostname",
    "/etc/hosts",
    "/etc/resolv.conf",
    "/proc",
    "/sys",
    "/sys/fs/cgroup",
  ]);
  for (const path of destinations) {
    const parent = destinations.indexOf(path.slice(0, path.lastIndexOf("/")));
    assert.ok(parent < destinations.indexOf(path), path);
  }
  const hosts = specOf().mounts.find((mount) => mount.destination === "/etc/hosts");
  assert.equal(hosts?.source, "/state/containers/x/hosts");
});

function mount(fields: Partial<Mount>): Mount {
  return { ...Mount.create(), ...fields };
}

test("binds and tmpfs are mounted as requested and replace a standard mount", () => {
  const mounts = [
    mount({ source: "/srv/data", target: "/data/", readOnly: true }),
    mount({ source: "/srv/one", target: "/one", bindPropagation: "rshared", bindNonRecursive: true }),
    mount({ type: Mount_Type.TMPFS, target: "/dev/shm", tmpfsSizeBytes: 4096, tmpfsMode: 0o700 }),
    mount({ type: Mount_Type.TMPFS, target: "/data/tmp" }),
  ];
  const spec = specOf({ container: { mounts } });
  const find = (destination: string): readonly (readonly string[] | undefined)[] =>
    spec.mounts.filter((each) => each.destination === destination).map((each) => each.options);
  assert.deepEqual(find("/data"), [["rbind", "rprivate", "rro"]]);
  assert.deepEqual(find("/one"), [["bind", "rshared"]]);
  assert.deepEqual(find("/dev/shm"), [["noexec", "nosuid", "nodev", "mode=700", "size=4096"]]);
  assert.deepEqual(find("/data/tmp"), [["noexec", "nosuid", "nodev", "mode=1777"]]);
  assert.equal(spec.linux.rootfsPropagation, "rshared");
  assert.equal(specOf().linux.rootfsPropagation, undefined);
});

test("rejects an invalid mount with an error that names it", () => {
  const tmpfs = (target: string): Mount => mount({ type: Mount_Type.TMPFS, target });
  const cases: readonly (readonly [readonly Mount[], RegExp])[] = [
    [[tmpfs("/a"), tmpfs("/a/")], /Duplicate mount point: \/a/],
    [[tmpfs("a")], /"a": must be an absolute path/],
    [[tmpfs("/")], /over the container's root/],
    [[tmpfs("/a/..")], /over the container's root/],
    [[tmpfs("/proc/sys")], /on or under \/proc/],
    [[mount({ target: "/a", source: "data" })], /source "data" must be an absolute path/],
    [[mount({ target: "/a", source: "/a", bindPropagation: "both" })], /"both" must be one of private/],
  ];
  for (const [mounts, words] of cases) refuses({ container: { mounts } }, words);
});

test("a read-only container cannot write to its root or its generated files", () => {
  const spec = specOf({ container: { readOnly: true } });
  assert.equal(spec.root.readonly, true);
  assert.ok(spec.mounts.find((each) => each.destination === "/etc/hosts")?.options?.includes("ro"));
  assert.equal(specOf().root.readonly, false);
});

test("a container has namespaces and a cgroup of its own", () => {
  const { linux, hostname, root } = specOf();
  assert.deepEqual(
    linux.namespaces.map(({ type }) => type),
    ["pid", "network", "mount", "ipc", "uts", "cgroup"],
  );
  assert.equal(linux.cgroupsPath, `/tsswarm/${ID}`);
  assert.equal(hostname, "host1");
  assert.equal(root.path, "/state/containers/x/rootfs");
  assert.ok(linux.maskedPaths?.includes("/proc/kcore"));
  assert.ok(linux.maskedPaths?.includes("/sys/devices/system/cpu/cpu0/thermal_throttle"));
  assert.ok(linux.readonlyPaths?.includes("/proc/sys"));
});

test("container settings never affect the host's /dev or sysctls", () => {
  const mounts = [Mount.create({ source: "/dev", target: "/dev/", bindPropagation: "rshared" })];
  const node = { path: "/dev/fuse", type: "c", major: 10, minor: 229, fileMode: 0o666, uid: 0, gid: 0 } as const;
  assert.deepEqual(specDevices([{ node, access: "rwm" }], []), [node]);
  assert.deepEqual(specDevices([{ node, access: "rwm" }], mounts), []);
  const dev = specOf({ container: { mounts } }).mounts.find(({ destination }) => destination === "/dev");
  assert.deepEqual(dev?.options, ["rbind", "rslave"]);
  refuses({ options: { ipc: "host" }, container: { sysctls: { "kernel.shmmax": "1" } } }, /with --ipc host/);
});

test("a cgroup parent is a path or a slice", () => {
  assert.equal(specOf({ options: { cgroupParent: "ci/jobs" } }).linux.cgroupsPath, `/ci/jobs/${ID}`);
  assert.equal(specOf({ options: { cgroupParent: "a-b.slice" } }).linux.cgroupsPath, `/a.slice/a-b.slice/${ID}`);
});

test("limits removed by an update are lifted in cgroup v2", () => {
  const before = {
    limits: Resources.create({ memoryBytes: 9, pids: 5, nanoCpus: 1e9 }),
    options: MachineOptions.create(),
  };
  const after = { limits: Resources.create(), options: MachineOptions.create({ cpuShares: 1024, cpus: "1" }) };
  assert.equal(
    valuesV2(changedResources({ before, after }))
      .map(({ file, value }) => `${file}=${value}`)
      .join(" "),
    "cpu.weight=100 cpu.max=max cpuset.cpus=1 memory.low=0 memory.max=max memory.swap.max=max pids.max=max",
  );
});

test("rejects a seccomp profile with any wrongly typed field, and names the field", () => {
  const arg = { index: 0, value: 1, op: "SCMP_CMP_EQ" };
  const rule = { names: ["read"], action: "SCMP_ACT_LOG", args: [arg], includes: { caps: ["CAP_KILL"] } };
  const profile = { defaultAction: "SCMP_ACT_ALLOW", syscalls: [rule] };
  assert.equal(
    specOf({ options: { seccomp: `\uFEFF${JSON.stringify(profile)}\r\n` } }).linux.seccomp?.syscalls.length,
    1,
  );
  assert.equal(specOf({ options: { seccomp: "unconfined" } }).linux.seccomp, undefined);
  for (const part of Object.keys({ ...profile, ...rule, ...arg, ...rule.includes })) {
    for (const wrong of ["constructor", -1, true, [0]]) {
      const seccomp = JSON.stringify(profile, (key, value: unknown) => (key === part ? wrong : value));
      refuses({ options: { seccomp } }, new RegExp(`^invalid seccomp profile: .*${part}`));
    }
  }
});
