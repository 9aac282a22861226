// Tests how an OCI spec is encoded as a plan, by decoding it as the shim does.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { fc } from "../../../support/fast-check.ts";

import { FRAME } from "../../../../native/container/frames.ts";
import { PLAN_OP, PlanWriter } from "../../../../native/container/plan-records.ts";
import { type PlanOptions, compileExecPlan, compilePlan } from "../../../../native/container/plan.ts";
import { specMappings } from "../../../../native/container/plan-userns.ts";
import type { RuntimeSpec } from "../../../../native/container/runtime-spec.ts";

interface PlanRecord {
  readonly op: string;
  readonly fields: readonly string[];
}

const NAMES = new Map<number, string>(Object.entries(PLAN_OP).map(([name, number]) => [number, name]));

/** Reads a plan as the shim does. */
function readPlan(plan: Buffer): PlanRecord[] {
  assert.equal(plan.toString("latin1", 0, 8), "tsswarm1");
  const records: PlanRecord[] = [];
  for (let at = 8; at < plan.length;) {
    const length = plan.readUInt32LE(at + 4);
    const text = plan.toString("utf8", at + 8, at + 8 + length);
    records.push({ op: NAMES.get(plan.readUInt32LE(at)) ?? "?", fields: text.split("\0").slice(0, -1) });
    at += 8 + Math.ceil(length / 8) * 8;
  }
  return records;
}

function enumIn(header: string, prefix: string): Record<string, number> {
  const text = readFileSync(new URL(`../../../../native/${header}`, import.meta.url), "utf8");
  const entries = [...text.matchAll(new RegExp(`^ +${prefix}([A-Z_0-9]+) = (\\d+),`, "gm"))];
  return Object.fromEntries(entries.map(([, name = "", number]) => [name, Number(number)]));
}

const SPEC: RuntimeSpec = {
  ociVersion: "1.0.2",
  hostname: "web",
  root: { path: "/c/root" },
  process: { args: ["serve", "--all"], env: ["A=1"], cwd: "/", user: { uid: 5, gid: 6 } },
  mounts: [],
  linux: { namespaces: [{ type: "mount" }, { type: "uts" }, { type: "network" }], cgroupsPath: "/t/1" },
};

function options(change: Partial<RuntimeSpec>): PlanOptions {
  return {
    spec: { ...SPEC, ...change },
    layers: ["/l/2", "/l/1"],
    dir: "/c",
    log: { path: "/c/log", maxBytes: 10, maxFiles: 2 },
    id: "c1",
    bundleDir: "/c/bundle",
    exitPath: "/c/exit.json",
    socketPath: "/r/s",
    cgroup: { joinPaths: ["/cg/a/cgroup.procs"], v2Dir: "/cg2", oom: { kind: "v2", eventsPath: "/cg2/memory.events" } },
    filter: undefined,
  };
}

function compiled(change: Partial<RuntimeSpec>): PlanRecord[] {
  return readPlan(compilePlan(options(change)));
}

function fieldsOf(records: readonly PlanRecord[], op: string): (readonly string[])[] {
  return records.filter((record) => record.op === op).map((record) => record.fields);
}

test("plan record and frame numbers match the shim's headers", () => {
  assert.deepEqual(enumIn("common/plan.h", "PLAN_"), { ...PLAN_OP });
  assert.deepEqual(enumIn("shim/frames.h", "FRAME_"), { ...FRAME });
});

test("records round-trip, whatever their fields contain", async () => {
  const field = fc.string({ unit: "binary" }).map((text) => text.replaceAll("\0", ""));
  await fc.assert(
    fc.property(fc.array(fc.array(field, { minLength: 1, maxLength: 4 }), { maxLength: 10 }), (rows) => {
      const writer = new PlanWriter();
      for (const row of rows) writer.add("ENV", ...row);
      const wellFormed = rows.map((row) => row.map((text) => Buffer.from(text).toString("utf8")));
      assert.deepEqual(
        readPlan(writer.finish()).map(({ fields }) => fields),
        wellFormed,
      );
    }),
    { numRuns: 30 },
  );
});

test("rejects a field with a NUL byte and a plan over 4 MiB", () => {
  assert.throws(() => new PlanWriter().add("ARG", "a\0b"), {
    code: "InvalidArgument",
    message: /arg .* contains a NUL byte/,
  });
  assert.throws(() => new PlanWriter().add("ARG", "x".repeat(5_000_000)).finish(), { code: "ResourceExhausted" });
});

test("a spec becomes an execution environment, a root and a process", () => {
  const records = compiled({});
  assert.deepEqual(fieldsOf(records, "NAMESPACES"), [[String(0x00020000 + 0x04000000 + 0x40000000)]]);
  assert.deepEqual(fieldsOf(records, "OVERLAY"), [["/c/root", "/c/upper", "/c/work", "/l/2", "/l/1"]]);
  assert.deepEqual(fieldsOf(records, "CGROUP_DIR"), [["/cg2"]]);
  assert.deepEqual(fieldsOf(records, "CGROUP_PROCS"), [["/cg/a/cgroup.procs"]]);
  assert.deepEqual(fieldsOf(records, "OOM_V2"), [["/cg2/memory.events"]]);
  assert.deepEqual(fieldsOf(records, "USER"), [["5:6"]]);
  assert.deepEqual(fieldsOf(records, "ARG"), [["serve"], ["--all"]]);
  assert.deepEqual(fieldsOf(records, "LOOPBACK"), [[]]);
  assert.deepEqual(fieldsOf(records, "TTY"), []);
});

test("splits mount options into attributes, propagation and data", () => {
  const records = compiled({
    mounts: [
      { destination: "/a", type: "tmpfs", source: "tmpfs", options: ["nosuid", "noexec", "size=64m", "mode=1777"] },
      { destination: "/b", type: "bind", source: "/host", options: ["rbind", "ro", "rslave"] },
      { destination: "/c", source: "/host/f", options: ["bind", "nodev"] },
      { destination: "/d", source: "/host", options: ["bind", "subpath=a/b"] },
    ],
  });
  assert.deepEqual(fieldsOf(records, "MOUNT"), [["tmpfs", "tmpfs", "/a", "10", "size=64m", "mode=1777"]]);
  assert.deepEqual(fieldsOf(records, "BIND"), [
    ["/host", "/b", "1", "1", String(1 << 19)],
    ["/host/f", "/c", "4", "0", "0"],
    ["/host", "/d", "0", "0", "0", "a/b"],
  ]);
});

test("creates devices and links only in the container's own /dev", () => {
  const own = compiled({ mounts: [{ destination: "/dev", type: "tmpfs", source: "tmpfs" }] });
  const paths = fieldsOf(own, "DEVICE").flatMap(([path]) => (path?.startsWith("/dev/") === true ? [path] : []));
  assert.deepEqual(paths, ["/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty"]);
  const links = fieldsOf(own, "SYMLINK").filter(([, path]) => path?.startsWith("/dev/") === true);
  assert.equal(links.length, 6);
  const bound = compiled({ mounts: [{ destination: "/dev", type: "bind", source: "/dev" }] });
  assert.deepEqual(
    fieldsOf(bound, "DEVICE").map(([path]) => path),
    ["/.dockerenv"],
  );
});

test("privileges, limits and settings reach the shim as numbers", () => {
  const records = compiled({
    process: {
      ...SPEC.process,
      user: { uid: 0, gid: 0, username: "web", additionalGids: [7], umask: 0o77 },
      capabilities: { bounding: ["CAP_CHOWN", "CAP_KILL"], effective: ["CAP_KILL"], permitted: [] },
      rlimits: [{ type: "RLIMIT_NOFILE", soft: 10, hard: -1 }],
      noNewPrivileges: true,
    },
    linux: { ...SPEC.linux, sysctl: { "net.ipv4.ip_forward": "1", "net/ipv4/conf/eth0.5/forwarding": "0" } },
  });
  assert.deepEqual(fieldsOf(records, "CAPABILITIES"), [["33", "32", "0", "0", "0"]]);
  assert.deepEqual(fieldsOf(records, "RLIMIT"), [["7", "10", "18446744073709551615"]]);
  assert.deepEqual(fieldsOf(records, "USER"), [["web", "7"]]);
  assert.deepEqual(fieldsOf(records, "UMASK"), [["63"]]);
  assert.deepEqual(fieldsOf(records, "NO_NEW_PRIVILEGES"), [[]]);
  assert.deepEqual(fieldsOf(records, "SYSCTL"), [
    ["net/ipv4/ip_forward", "1"],
    ["net/ipv4/conf/eth0.5/forwarding", "0"],
  ]);
});

test("a user namespace turns the IDs in mounts, devices and sysctls into the host's", () => {
  const linux: RuntimeSpec["linux"] = {
    ...SPEC.linux,
    ...specMappings({ uid: 100_000, gid: 200_000, size: 65_536 }),
    namespaces: [{ type: "mount" }, { type: "user", path: "/proc/7/ns/user" }],
    devices: [{ path: "/dev/x", type: "c", major: 1, minor: 2, gid: 44 }],
    sysctl: { "net.ipv4.ping_group_range": "5 2147483647" },
  };
  const tmpfs = (...list: string[]): RuntimeSpec["mounts"] => [{ destination: "/t", type: "tmpfs", options: list }];
  const mounts = [...tmpfs("uid=1", "gid=2"), { destination: "/v", source: "/s", options: ["bind", "idmap"] }];
  const records = readPlan(compilePlan(options({ linux, mounts })));
  const last = (wanted: string): string | undefined => records.findLast(({ op }) => op === wanted)?.fields.join(" ");
  assert.deepEqual(["NAMESPACES", "USERNS", "MOUNT", "BIND", "DEVICE", "SYSCTL", "USER"].map(last), [
    String(0x20000),
    "100000 200000 65536 /proc/7/ns/user",
    "tmpfs tmpfs /t 0 uid=100001 gid=200002",
    "/s /v 1048576 0 0",
    "/dev/x 8630 1 2 100000 200044",
    "net/ipv4/ping_group_range 200005 265535",
    "5:6",
  ]);
  assert.throws(() => compilePlan(options({ linux, mounts: tmpfs("uid=65536") })), /outside the user namespace/);
  assert.throws(() => compilePlan(options({ linux, mounts: tmpfs("uid=0x0") })), /must be a decimal number/);
  assert.throws(() => compilePlan(options({ linux, hooks: { createContainer: [] } })), /hooks.*--userns host/);
});

test("rejects features that the shim does not support, with a message", () => {
  const refused = (change: Partial<RuntimeSpec>, says: RegExp): void =>
    assert.throws(() => compilePlan(options(change)), { code: "InvalidArgument", message: says });
  const namespaces = (...list: RuntimeSpec["linux"]["namespaces"]): Partial<RuntimeSpec> => {
    return { linux: { ...SPEC.linux, namespaces: list } };
  };
  refused(namespaces({ type: "pid" }), /its own mount namespace/);
  refused(namespaces({ type: "mount" }, { type: "user" }), /a user namespace needs one range/);
  refused(namespaces({ type: "mount", path: "/p" }), /cannot join the mount namespace \/p/);
  refused({ mounts: [{ destination: "x", type: "tmpfs" }] }, /"x" is not an absolute path/);
  refused({ mounts: [{ destination: "/x", type: "bind", source: "rel" }] }, /source with an absolute path/);
  refused(
    { mounts: [{ destination: "/x", type: "bind", source: "/s", options: ["zebra"] }] },
    /unknown options: zebra/,
  );
  refused({ linux: { ...SPEC.linux, sysctl: { "../x": "1" } } }, /invalid sysctl name/);
  refused(
    { process: { ...SPEC.process, rlimits: [{ type: "RLIMIT_X", soft: 1, hard: 1 }] } },
    /unknown resource limit/,
  );
});

test("the plan of an exec contains only what differs from the container", () => {
  const size = { columns: 80, rows: 24 };
  const plain = compileExecPlan({
    args: ["ls"],
    env: [],
    cwd: "",
    user: "",
    tty: false,
    stdin: false,
    size: undefined,
  });
  assert.deepEqual(readPlan(plain), [{ op: "ARG", fields: ["ls"] }]);
  const full = compileExecPlan({ args: ["sh"], env: ["A=1"], cwd: "/w", user: "bob", tty: true, stdin: true, size });
  assert.deepEqual(
    readPlan(full).map(({ op, fields }) => [op, ...fields]),
    [["TTY", "24", "80"], ["STDIN"], ["USER", "bob"], ["CWD", "/w"], ["ENV", "A=1"], ["ARG", "sh"]],
  );
});
