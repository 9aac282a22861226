// A real `reboot` of each of two virtual machines under traffic. systemd must stop the containers before the network,
// and only at shutdown.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import { DATA_DIR, IMAGE_CHANGES, postgresArchive } from "../stateful/support/postgres-image.ts";
import { type Machine, PATIENCE_MS } from "./support/machine.ts";
import { bootPair, formCluster, install } from "./support/pair.ts";
import { isRunning, runOnBoth, untilTasks } from "./support/tasks.ts";
import { type Route, Traffic } from "./support/traffic.ts";

const DEMO = "tsswarm/demo:1";
const POSTGRES = "tsswarm/postgres:1";
const LOGS = ["task", "standalone"];
const ANSWERS_MIN = 10;

const pair = await bootPair();
const { net, first: manager, second: worker, both } = pair;
const scratch = mkdtempSync(join(tmpdir(), "tsswarm-reboot-"));
after(() => rmSync(scratch, { recursive: true, force: true }));

/** The flags and command of a container that ignores SIGTERM, and needs time and the network to stop on SIGUSR1. */
function logging(name: string): readonly string[] {
  const stop = `sleep 2; wget -qO- http://${manager.address}:8080/health && echo stop >> /out/${name}; exit 0`;
  const script = `trap '' TERM; trap '${stop}' USR1; echo start >> /out/${name}; sleep 9999 & wait`;
  return ["--stop-signal=SIGUSR1", "--mount=type=bind,src=/srv,dst=/out", DEMO, "sh", "-c", script];
}

async function untilLogged(wanted: string): Promise<void> {
  for (const name of LOGS) await worker.until(`xargs < /srv/${name}`, (log) => log?.trim() === wanted);
}

/** Waits until PostgreSQL has started this many times, and returns the logs of all its tasks. */
function untilDatabase(starts: number): Promise<string> {
  return manager.until(
    "cat /var/lib/tsswarm/volumes/data/_data/log/*",
    (log) => log?.match(/ready to accept connections/g)?.length === starts,
  );
}

/** Reboots one machine while requests enter through the other, until the service has all its replicas again. */
async function rebootUnderTraffic(machine: Machine, other: Machine): Promise<Traffic> {
  const route: Route = { url: `http://${other.address}:8080/`, perSecond: 10 };
  const moreAnswers = async ({ answers, failures }: Traffic): Promise<void> => {
    const count = answers.length + ANSWERS_MIN;
    await eventually(
      () => answers.length >= count || undefined,
      () => failures.join("\n"),
      { boundMs: PATIENCE_MS },
    );
  };
  return Traffic.during(net, [route], async (traffic) => {
    await moreAnswers(traffic);
    await machine.reboot();
    await machine.until("journalctl --boot --unit tsswarmd | grep -q 'manager session established'", () => true);
    await untilTasks(manager, "web", (tasks) => tasks.filter(isRunning).length === 2);
    await moreAnswers(traffic);
  });
}

/** The previous boot stopped the containers successfully, and before these units. */
async function assertStoppedBefore(machine: Machine, units: readonly string[]): Promise<void> {
  const log = await machine.must("journalctl --boot -1 --output cat --lines 500");
  const done = log.indexOf("All containers on this node have stopped");
  assert.ok(done >= 0, log);
  for (const unit of units) assert.match(log.slice(done), new RegExp(`^Stopped (target )?${unit} `, "m"));
}

before(async () => {
  const archive = join(scratch, "postgres.tar");
  writeFileSync(archive, postgresArchive());
  await both(async (machine) => {
    await install(machine);
    await machine.tsswarm("image", "load", "--demo");
  });
  const changes = IMAGE_CHANGES.flatMap((change) => ["--change", change]);
  await manager.tsswarm("import", ...changes, archive, POSTGRES);
  await formCluster(pair);
  const create = (name: string, ...words: readonly string[]): Promise<string> =>
    manager.tsswarm("service", "create", "-d", "--name", name, ...words);
  await create(
    "web",
    "--replicas=2",
    "--publish=8080:80",
    "--health-cmd=wget -qO- http://127.0.0.1/health",
    "--health-interval=3s",
    DEMO,
  );
  await untilTasks(manager, "web", runOnBoth);
  const database = ["--constraint=node.role==manager", `--mount=src=data,dst=${DATA_DIR}`, "--stop-grace-period=2m"];
  await create("db", ...database, POSTGRES, "-c", "logging_collector=on");
  const once = ["--constraint=node.role==worker", "--restart-condition=none", "--stop-grace-period=2m"];
  await create("task", ...once, ...logging("task"));
  // The host's CLI cannot reach the API for standalone containers.
  const quoted = logging("standalone").map((word) => `"${word}"`);
  await worker.must(`tsswarm run -d --restart=unless-stopped --stop-timeout=120 ${quoted.join(" ")}`);
  await untilLogged("start");
});

afterEach(async (t) => {
  if (t.passed) return;
  const log = "journalctl --unit 'tsswarm*' --output cat --lines 100";
  for (const lines of await both((machine) => machine.must(log))) console.log(lines);
});

test("restarting the units does not stop containers", async () => {
  const running = await worker.must("tsswarm ps -q | sort");
  await worker.must(
    "systemctl restart tsswarm-shutdown && systemctl stop tsswarm-shutdown && systemctl restart tsswarmd",
  );
  assert.equal(await worker.must("tsswarm ps -q | sort"), running);
  assert.equal(await worker.must("systemctl is-active tsswarm-shutdown; cat /srv/*"), "active\nstart\nstart\n");
});

test("a reboot of the worker loses no request, and its containers get their stop signal and come back", async (t) => {
  const { answers, failures } = await rebootUnderTraffic(worker, manager);
  t.diagnostic(`${answers.length} requests were answered`);
  assert.deepEqual(failures, []);
  await assertStoppedBefore(worker, ["tsswarmd.service", "network.target", "remote-fs.target"]);
  await untilLogged("start stop start");
});

test("a reboot of the only manager, which has all replicas, loses no request, and PostgreSQL stops cleanly", async (t) => {
  await untilDatabase(1);
  const { answers, failures } = await rebootUnderTraffic(manager, worker);
  t.diagnostic(`${answers.length} requests were answered`);
  assert.deepEqual(failures, []);
  const log = await untilDatabase(2);
  assert.match(log, /received fast shutdown request[^]*database system was shut down at/);
  assert.doesNotMatch(log, /interrupted|not properly shut down/);
});

test("containers get their stop signal although the daemon is stopped and daemon.json is broken", async () => {
  await manager.until("tsswarm node ls", (nodes) => nodes?.match(/ Ready +Active /g)?.length === 2);
  await worker.must("systemctl stop tsswarmd && mkdir -p /etc/tsswarm && echo { > /etc/tsswarm/daemon.json");
  await worker.reboot();
  await worker.must("rm /etc/tsswarm/daemon.json && systemctl restart tsswarmd");
  await assertStoppedBefore(worker, ["network.target", "remote-fs.target"]);
  await untilLogged("start stop start stop start");
});
