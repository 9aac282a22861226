// Puts every command that waits for the cluster through a leader change, outages and Ctrl-C.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { cannotConnect, daemonError } from "../../../../deploy/client/errors.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { because } from "../../../../proto/base/reason.ts";
import { FakeSshHost } from "../../../support/cli/fake-ssh-host.ts";
import { runCommand } from "../../../support/cli/run-command.ts";
import { skippingClock } from "../../../support/cli/skipping-clock.ts";
import { type Script, WaitingDaemon } from "../../../support/cli/waiting-daemon.ts";
import { readSources } from "../../../support/source-tree.ts";

/** On Ctrl-C, a command either succeeds and says that the work continues, as Docker's do, or fails. */
type Row = readonly [command: string, onInterrupt: "detaches" | "fails", ...usersOfFollow: string[]];

const ROWS: readonly Row[] = [
  [
    "service create --no-resolve-image web:1",
    "detaches",
    "service/converge",
    "service/room",
    "service/port-conflicts",
    "service/closed-ports",
  ],
  ["service update --force web", "detaches"],
  ["service scale web=1", "detaches"],
  ["service rollback web", "detaches"],
  ["service resume web", "detaches"],
  ["service promote web", "detaches"],
  ["route maintenance on example.com", "fails", "route/wait"],
  ["route maintenance off example.com", "fails"],
  ["stack deploy --resolve-image never -c - shop", "fails", "stack/send", "variables/stored"],
  ["up -p shop --from staging", "fails", "settings/stored", "promotion/promote", "release/export"],
  ["stack wait shop", "fails", "stack/wait", "stack/deployed", "stack/protection"],
  ["stack rm shop", "fails", "stack/stop"],
  ["stack cancel shop", "fails"],
  ["secret set key -", "fails", "set-file", "file-users"],
  ["config set key -", "fails"],
  ["node drain --wait w1", "detaches", "node/drain-wait", "node/drain-undo"],
  ["node drain --wait edge", "detaches", "node/drain"],
  ["node drain --wait --move-volumes w1", "detaches"],
  ["node add host", "fails", "node/verify"],
  ["volume move data w2", "detaches", "volume/move"],
  ["volume failover data", "fails", "volume/failover"],
  ["volume backup data", "fails", "volume/backup"],
  ["system backup", "fails"],
  ["volume destination check disk", "fails"],
  ["volume destination prune disk", "fails"],
  ["volume destination unlock disk", "fails"],
  ["volume restore data", "fails"],
  ["volume restore data --overwrite --stop", "fails", "volume/restarted"],
  ["volume restore --all", "fails"],
  ["volume restore --test data", "fails"],
  ["trash restore data", "fails"],
  ["trash restore shop", "fails", "trash/restore-stack"],
  ["trash purge --yes data", "fails", "trash/purge"],
  ["swarm init --encrypt-data-path", "detaches"],
  ["swarm ca --rotate", "fails", "swarm/ca"],
  ["swarm tunnel-key --rotate", "detaches", "swarm/tunnel"],
  ["swarm unlock-key --rotate", "fails", "swarm/autolock", "cli/swarm/autolock"],
  ["swarm update --autolock", "fails"],
  ["swarm update --encrypt-data-path", "detaches"],
  ["swarm update --router-http-port 8080", "fails", "cli/swarm/router"],
  ["swarm update --dashboard-route example.com", "fails"],
  ["system restore -", "fails", "system/wait", "system/restore"],
  ["system restore --apply", "fails"],
  ["system restore --rebuild", "fails", "system/recover", "system/recover-start"],
  ["operation wait", "fails", "operation/follow"],
  ["operation wait move-1", "fails", "operation/wait"],
  ["operation cancel move-1", "fails"],
  ["node reboot --all", "detaches"],
  ["system upgrade --rollback", "fails", "maintenance/follow"],
];

const NO_DAEMON = cannotConnect("/run/tsswarm.sock", "ENOENT");
const NO_LEADER = daemonError("Unavailable", "there is no leader", { reason: because("no-leader") });
const ELECTION = (["Unavailable", "NotLeader", "DeadlineExceeded", "Cancelled", "Internal"] as const).map((code) =>
  daemonError(code, "the leader changed", { reason: because("leader-lost") }),
);
const input = (): Readable => Readable.from([Buffer.from("services: { web: { image: 'web:1' } }")]);

const SURVIVED: Readonly<Record<string, Omit<Script, "clock">>> = {
  "a leader change": { errors: ELECTION, outageFromMs: 1_000, outageUntilMs: 3_000, doneMs: 4_000 },
  "a leader change right after the write": { errors: ELECTION, outageFromMs: 0, outageUntilMs: 3_000, doneMs: 2_000 },
  // With the time around it, this outage is longer than the usual limit on a wait without progress.
  "a restart": { errors: [NO_DAEMON], endsCleanly: true, outageFromMs: 1_000, outageUntilMs: 59_000, doneMs: 63_000 },
};

function memberHost(t: TestContext): FakeSshHost {
  const host = new FakeSshHost(t);
  host.preinstall("0.3.0");
  host.write("running");
  host.write("swarm", '{"LocalNodeState":"active","NodeID":"w1","Cluster":{"ID":"cluster1"}}');
  return host;
}

async function run(t: TestContext, command: string, script: Omit<Script, "clock">, interruptMs = Infinity) {
  const interrupt = new AbortController();
  const clock = skippingClock((nowMs) => {
    if (nowMs >= interruptMs) interrupt.abort(new SwarmError("Cancelled", "interrupted"));
  });
  const daemon = new WaitingDaemon({ ...script, clock });
  const env = command.startsWith("node add") ? memberHost(t).env : {};
  const setup = { ...daemon.clients(), clock, env, stdin: input(), signal: interrupt.signal };
  const outcome = await runCommand(command.split(" "), setup);
  assert.ok(daemon.writes.length <= 1, `it wrote more than once: ${daemon.writes.join()}`);
  return { ...outcome, failures: daemon.failures, tookMs: clock.now() };
}

for (const [command, onInterrupt] of ROWS) {
  for (const [event, script] of Object.entries(SURVIVED))
    test(`${command} outlasts ${event}`, async (t) => {
      const { code, err, failures, tookMs } = await run(t, command, script);
      assert.equal(code, 0, err);
      assert.ok(failures >= script.errors.length && tookMs >= script.doneMs, `${failures} failures in ${tookMs} ms`);
    });

  const lasting = { errors: [NO_LEADER], outageFromMs: 2_000, outageUntilMs: Infinity, doneMs: Infinity };

  test(`${command} fails in a lasting outage`, async (t) => {
    // An upgrade or a reboot also takes down the client's own manager.
    const limitMs = /upgrade|reboot/.test(command) ? 1_300_000 : 700_000;
    const { code, err, tookMs } = await run(t, command, lasting, limitMs);
    assert.equal(code, 1);
    assert.match(err, /there is no leader|lost contact with the managers|the managers did not confirm/);
    assert.ok(tookMs >= 60_000 && tookMs < limitMs, `${tookMs} ms`);
  });

  test(`${command} ${onInterrupt} on Ctrl-C, also during an outage`, async (t) => {
    for (const interruptMs of [1_000, 4_000]) {
      const { code, err, out, tookMs } = await run(t, command, lasting, interruptMs);
      assert.equal(code, onInterrupt === "detaches" ? 0 : 1, err);
      if (onInterrupt === "detaches") assert.match(out, /Operation continuing in background\.\nUse .*\n$/);
      else assert.match(err, /^(interrupted|the rotation continues.*)$/m);
      assert.ok(tookMs < interruptMs + 500, `${tookMs} ms`);
    }
  });

  test(`${command} fails at once without a daemon`, async () => {
    const clock = skippingClock();
    const script = { errors: [NO_DAEMON], outageFromMs: 0, outageUntilMs: Infinity, doneMs: 0 };
    const daemon = new WaitingDaemon({ ...script, clock: { ...clock, now: () => 1 } });
    const { code, err } = await runCommand(command.split(" "), { ...daemon.clients(), clock, stdin: input() });
    assert.match(err, /Cannot connect to the tsswarm daemon/);
    assert.deepEqual([code, clock.now()], [1, 0]);
  });
}

const BRIEF = { outageFromMs: 1_000, outageUntilMs: 1_100, doneMs: 2_000 };
const STOPPING = daemonError("Unavailable", "the daemon is stopping", { reason: because("daemon-stopping") });

for (const command of ["volume destination rm-backup disk 4f2a91c0", "volume destination unlock --force disk"])
  test(`${command} is not repeated, and says that it may be partly done`, async (t) => {
    for (const error of [...ELECTION, NO_DAEMON, STOPPING]) {
      const { code, err, out, tookMs } = await run(t, command, { ...BRIEF, errors: [error] });
      assert.deepEqual([code, out, tookMs], [1, "", 1_000]);
      assert.match(err, /lost contact with the managers; the command may be partly done/);
    }
  });

test("a check is repeated after the daemon stops, but not if the repository is unavailable", async (t) => {
  const check = (error: Error) => run(t, "volume destination check disk", { ...BRIEF, errors: [error] });
  assert.equal((await check(STOPPING)).code, 0);
  const { code, err, tookMs } = await check(daemonError("Unavailable", "no such bucket"));
  assert.deepEqual([code, err, tookMs], [1, "Error response from daemon: no such bucket\n", 1_000]);
});

test("a check that breaks every leader runs only three times", async () => {
  let runs = 0;
  async function* maintainBackupDestination(): AsyncGenerator<object> {
    yield await Promise.resolve({ isDone: ++runs > 10, waiting: "" });
    throw NO_LEADER;
  }
  const setup = { control: { maintainBackupDestination }, clock: skippingClock() };
  assert.deepEqual([(await runCommand(["volume", "destination", "check", "disk"], setup)).code, runs], [1, 3]);
});

test("a drain does not skip the routers' delay for a manager that restarted locked", async (t) => {
  const errors = [daemonError("FailedPrecondition", "locked", { reason: because("node-locked") })];
  assert.equal((await run(t, "node drain --wait edge", { ...BRIEF, errors })).code, 1);
});

test("a watch that fell behind is opened again, and a rejected one is not", async (t) => {
  const drain = (error: Error) => run(t, "node drain --wait w1", { ...BRIEF, errors: [error] });
  assert.equal((await drain(daemonError("ResourceExhausted", "too slow"))).code, 0);
  assert.match((await drain(daemonError("PermissionDenied", "the user was removed"))).err, /the user was removed/);
});

test("secret set gives up if the new version reaches no service", async (t) => {
  const script = { errors: [], outageFromMs: 0, outageUntilMs: 0, doneMs: Infinity };
  const { code, err, tookMs } = await run(t, "secret set key -", script, 100_000);
  assert.deepEqual([code, tookMs], [1, 60_000]);
  assert.match(err, /is saved, but has not reached 1 service/);
});

test("every file that waits through follow.ts has a row", () => {
  const users = readSources(/^deploy\/(cli|client)\/.*\.ts$/)
    .filter(({ text }) =>
      /\b(follow|poll|retry|watch)\b[^;]*\} from "[^"]*\/follow\.ts"/.test(text.replace(/^\/\/.*/gm, "")),
    )
    .map(({ path }) => path.replace(/^deploy\/(client\/operations\/)?|\.ts$/g, ""));
  // These carry streams or need a job, so they are tested in files of their own.
  assert.deepEqual(
    users.sort(),
    [
      ...ROWS.flatMap(([, , ...files]) => files),
      "task/forwarder",
      "service/run",
      "service/job-run",
      "client/queries/stack-logs",
    ].sort(),
  );
});
