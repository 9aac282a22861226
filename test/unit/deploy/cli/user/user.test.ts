// Tests `tsswarm user` against the real handlers, including their validation.

import assert from "node:assert/strict";
import { X509Certificate, createPrivateKey } from "node:crypto";
import { Writable } from "node:stream";
import { test } from "node:test";
import type { ContextFile } from "../../../../../deploy/client/contexts/file.ts";
import { UserAuthority } from "../../../../../manager/mechanisms/ca/user-authority.ts";
import { createControl } from "../../../../../manager/control/create-control.ts";
import type { LevelGate } from "../../../../../manager/persistence/store/level-gate.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { RestoreStatus } from "../../../../../proto/gen/restore.ts";
import { addCluster, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { clientOf } from "../../../../support/clusters/network-control.ts";
import { type CommandOutcome, type CommandSetup, runCommand } from "../../../../support/cli/run-command.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";

type Run = (line: string, setup?: CommandSetup) => Promise<CommandOutcome>;

async function userCommand(gate?: LevelGate): Promise<Run> {
  const sources = { clock: new ManualClock(Date.parse("2026-01-01")), random: seededRandom(1) };
  const store = memoryStore(sources.clock, gate);
  await addCluster(store);
  const control = clientOf(
    createControl({
      ...leaderDefaults(),
      ...sources,
      store,
      userAuthority: new UserAuthority(sources),
      members: () => [{ nodeId: "m1", addr: "10.0.0.1:2377", isLeader: true, isReachable: true, isLearner: false }],
      rotateTokens: (rootCa) => rootCa,
      streams: { connect: () => assert.fail("users need no streams") },
    }),
  );
  return (line, setup) => runCommand(["user", ...line.split(" ")], { control, now: sources.clock.now(), ...setup });
}

async function specOf(user: Run, name: string): Promise<unknown> {
  return (JSON.parse((await user(`inspect ${name}`)).out) as [{ Spec: unknown }])[0].Spec;
}

test("create and rotate print only a context file, whose key matches its certificate", async () => {
  const user = await userCommand();
  for (const [line, expiry] of [
    ["create ci --role deployer --stack shop", "2026-04-01T00:00:00Z"],
    ["rotate ci --expires 1w --grace 1h", "2026-01-08T00:00:00Z"],
  ] as const) {
    const { code, err, out } = await user(line);
    const { endpoints, tls, version } = JSON.parse(out) as Required<ContextFile>;
    assert.deepEqual([code, version, endpoints], [0, 1, ["tcp://10.0.0.1:2377"]]);
    const certificate = new X509Certificate(tls.cert);
    assert.ok(certificate.checkPrivateKey(createPrivateKey(tls.key)));
    assert.ok(certificate.verify(new X509Certificate(tls.ca).publicKey));
    assert.equal(certificate.validToDate.getTime(), Date.parse(expiry));
    assert.ok(err.includes(`expires at ${expiry}`));
  }
});

test("ls shows each user's role, stacks, status and expiry", async () => {
  const user = await userCommand();
  await user("create ci --role deployer --stack shop --stack blog");
  await user("create bob --role viewer --expires 1h");
  await user("create ann --role admin");
  await user("update --suspend ann");
  const { out } = await user("ls", { now: Date.parse("2026-01-01T03:00:00Z") });
  assert.deepEqual(
    out
      .trimEnd()
      .split("\n")
      .map((line) => line.replace(/ {2,}/g, "|")),
    [
      "NAME|ROLE|STACKS|STATUS|EXPIRES",
      "ann|admin|suspended|in 2 months",
      "bob|viewer|expired|2 hours ago",
      "ci|deployer|shop,blog|active|in 2 months",
    ],
  );
  assert.deepEqual(await user("rm ann nobody bob"), {
    out: "ann\nbob\n",
    err: "Error response from daemon: user nobody not found\n",
    code: 1,
  });
  assert.equal((await user("ls -q")).out, "ci\n");
});

test("update edits lists and limits in their stored form, and a new role drops a deployer's settings", async () => {
  const user = await userCommand();
  const grants = "--allow port=80/tcp --allow capability=cap_net_admin --allow image=docker.io/library/nginx";
  await user(
    `create ci --role deployer --stack a ${grants} --yes --limit-cpu 1.5 --limit-replicas 9 --endpoint Example.com`,
  );
  const edits = "--stack-add b --stack-rm a --allow-rm capability=NET_ADMIN --allow-add bind=/srv//x/../y/* --yes";
  await user(`update ci ${edits} --limit-cpu unlimited --limit-memory 1g --exclude-managers --require-userns`);
  const edited = {
    Name: "ci",
    Role: "deployer",
    Stacks: ["b"],
    Allow: ["port=80", "image=nginx", "bind=/srv/y/*"],
    Limits: {
      Replicas: 9,
      NanoCPUs: null,
      MemoryBytes: 2 ** 30,
      VolumeBytes: null,
      Backups: null,
      Builds: null,
      ExcludeManagers: true,
      RequireUserns: true,
    },
    Endpoints: ["example.com:2377"],
  };
  assert.deepEqual(await specOf(user, "ci"), edited);
  const typo = await user("update ci --allow-rm port=81 --stack-add c");
  assert.equal(typo.code, 1);
  assert.match(typo.err, /--allow-rm port=81: user ci has only port=80, /);
  assert.deepEqual(await specOf(user, "ci"), edited);
  await user("update ci --role viewer");
  assert.match((await user("update ci --stack-rm b")).err, /viewer ci would see every stack/);
  assert.match((await user("ls")).out, /ci +viewer +b /);
  await user("update ci --all-stacks");
  const Limits = {
    Replicas: null,
    NanoCPUs: null,
    MemoryBytes: null,
    VolumeBytes: null,
    Backups: null,
    Builds: null,
    ExcludeManagers: false,
    RequireUserns: false,
  };
  assert.deepEqual(await specOf(user, "ci"), { ...edited, Role: "viewer", Stacks: [], Allow: [], Limits });
});

test("rejects invalid users and stores nothing", async () => {
  const user = await userCommand();
  const deployer = "create ci --role deployer --stack shop";
  const many = (count: number, flag: string): string =>
    Array.from({ length: count }, (_, at) => `${flag}${at}`).join(" ");
  const each = (prefix: string, values: string, message: RegExp): (readonly [string, RegExp])[] =>
    values.split(" ").map((value) => [`${prefix}${value}`, message]);
  const cases = [
    ...each("create --role viewer ", "root self node somebody tsswarm-manager", /reserved/),
    ...each("create --role viewer ", `Root r\u043E\u043Et a(b) a. ${"a".repeat(64)}`, /lower-case letters/),
    ...each(
      "create ci --role admin --",
      "stack=a allow=port=80 limit-cpu=1 exclude-managers require-userns",
      /only to deployers/,
    ),
    ...each(
      `${deployer} --allow `,
      "port node=x host=x* port=0 port=9-8 port=8* volume= volume=a,b volume=a*b",
      /invalid grant/,
    ),
    ...each(`${deployer} --allow `, "bind=srv capability=FLY image=app:1 image=docker.io/* login=a/b", /invalid grant/),
    ...each(
      `${deployer} --endpoint `,
      "tcp://a a:0 a:65536 ::1 [a] *.a 10.0.0.256 a..b swarm-manager",
      /invalid endpoint/,
    ),
    ...each(`${deployer} --expires=`, "0 -1d 90 never", /positive duration/),
    ["create ci", /required flag "--role"/],
    ["create ci --role root", /viewer, deployer or admin/],
    ["create ci --role deployer", /at least one stack/],
    [`${deployer} --stack a*b`, /stacks\[1\]/],
    [`${deployer} --limit-replicas 0`, /"unlimited"/],
    [`${deployer} ${many(100, "--stack=s")}`, /maximum is 100/],
    [`${deployer} ${many(201, "--allow=volume=v")}`, /maximum is 200/],
    [`${deployer} ${many(17, "--endpoint=h")}`, /maximum is 16/],
    ["update ci", /nothing to update/],
    ["update ci --suspend --resume", /conflicting/],
  ] as const;
  for (const [line, message] of cases) {
    const { code, err, out } = await user(line);
    assert.deepEqual([code, out], [1, ""], line);
    assert.match(err, message, line);
  }
  assert.equal((await user("ls -q")).out, "");
  for (const name of "abcd") await user(`create ${name} --role viewer ${many(16, `--endpoint=${name}`)}`);
  assert.match((await user("create e --role viewer --endpoint e")).err, /at most 64 hosts/);
  assert.equal((await user("ls -q")).out, "a\nb\nc\nd\n");
});

test("a closed output or a lost response fails and names the way to a new credential", async () => {
  const user = await userCommand();
  const stdout = new Writable({ write: (_chunk, _encoding, done) => done(new Error("write EPIPE")) });
  const control = { createUser: () => Promise.reject(new SwarmError("Unavailable", "connection lost")) };
  for (const setup of [{ stdout }, { control }]) {
    const { code, err } = await user("create ci --role viewer", setup);
    assert.equal(code, 1);
    assert.match(err, /`tsswarm user rotate ci` prints a new context file/);
  }
});

test("restore --status and --apply list unconfirmed users, also after the hold", async () => {
  const status = (): Promise<RestoreStatus> => Promise.resolve({ ...RestoreStatus.create(), unconfirmedUsers: ["ci"] });
  const control = { getRestore: status, applyRestore: status };
  for (const flag of ["--status", "--apply"])
    assert.match((await runCommand(["system", "restore", flag], { control })).err, /suspended.*: ci\.\n.*--resume/);
});

test("create and update end with a warning about a pattern that includes another deployer's stack", async () => {
  const user = await userCommand();
  await user("create ann --role deployer --stack pr-1 --stack qa-1");
  for (const line of ["create ci --role deployer --stack pr-*", "update ci --stack-add qa-*"])
    assert.match((await user(line)).err, /WARNING: the pattern .*\(user ann\)\n$/);
});
