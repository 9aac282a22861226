// The log drivers with real journald and rsyslog, and compared with dockerd's. The file runs itself again in private
// namespaces, because both collectors use fixed paths and ports.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { EngineContainer } from "../../agent/index.ts";
import { openCgroups } from "../../native/index.ts";
import { logFields } from "../../proto/model/task/log-driver.ts";
import { NEVER, logOf, openEngine } from "../container/support/engine.ts";
import { makeTestBed } from "../container/support/tiny-root.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { journalEntries, startJournald, startRsyslog } from "./support/collectors.ts";
import { startDockerd } from "./support/dockerd.ts";

if (process.env["TSSWARM_TEST_INSIDE"] === undefined) {
  const script = 'mount -t tmpfs run /run && mount -t tmpfs log /var/log && ip link set lo up && exec "$@"';
  const command = ["--mount", "--net", "sh", "-c", script, "sh", process.execPath, import.meta.filename];
  const env = { ...process.env, TSSWARM_TEST_INSIDE: "1" };
  process.exit(spawnSync("unshare", command, { env, stdio: "inherit" }).status ?? 1);
}

const bed = makeTestBed();
const node = await openEngine(bed, "state");
const dockerd = await startDockerd();
mkdirSync(join(bed.base, "rsyslog"));
const rsyslog = await startRsyslog(join(bed.base, "rsyslog"));
const BOTH = "echo out; sleep 0.1; echo; sleep 0.1; echo err >&2";

after(async () => {
  node.close();
  await Promise.all([dockerd.stop(), rsyslog.stop(), openCgroups().removeTree(bed.cgroupParent, NEVER)]);
  bed.remove();
});

type Options = Record<string, string>;

async function ran(script: string, driver: string, options: Options): Promise<EngineContainer> {
  const container = { ...logFields({ driver, options }), labels: { "com.example.team": "a\nb" }, env: ["STAGE=prod"] };
  const started = await node.run(script, { container });
  await started.wait("not-running", NEVER);
  return started;
}

async function ranInDocker(script: string, driver: string, options: Options): Promise<string> {
  const flags = Object.entries(options).map(([key, value]) => `--log-opt=${key}=${value}`);
  const settings = ["--label=com.example.team=a\nb", "--env=STAGE=prod", `--log-driver=${driver}`, ...flags];
  const { stdout, stderr } = await dockerd.docker(["run", "-d", ...settings, "tsswarm/demo:1", "sh", "-c", script]);
  assert.equal(stderr, "");
  await dockerd.docker(["wait", stdout.trim()]);
  return stdout.trim();
}

test("json-file writes the same lines as dockerd for every byte", async () => {
  const bytes = Array.from({ length: 256 }, (_, byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
  const script = `printf '${bytes}é\\342\\200\\251\\n'; head -c 40000 /dev/zero; echo; printf end`;
  const options = { tag: "{{.DaemonName}}", "labels-regex": "team$", env: "STAGE" };
  const id = await ranInDocker(script, "json-file", options);
  const theirs = (await dockerd.docker(["inspect", "--format={{.LogPath}}", id])).stdout.trim();
  const ours = (await ran(script, "json-file", options)).view().logPath;
  const [actual, expected] = [ours, theirs].map((path) => readFileSync(path, "utf8").replaceAll(/"time":".*"/g, ""));
  assert.equal(actual, expected);
});

test("rsyslog receives the same messages as from dockerd, in every format", async () => {
  for (const format of ["", "rfc3164", "rfc5424", "rfc5424micro"]) {
    const address = { "syslog-address": `unixgram://${rsyslog.socket}` };
    const options = { ...address, "syslog-format": format, "syslog-facility": "local3", tag: "web" };
    const before = rsyslog.received().length;
    await ranInDocker(BOTH, "syslog", options);
    await ran(BOTH, "syslog", options);
    await untilPasses(() => assert.equal(rsyslog.received().length, before + 4));
    const lines = rsyslog.received().slice(before);
    const shapes = lines.map((line) =>
      line
        .replaceAll(hostname(), "w1")
        .replaceAll(/(?<=\[| )\d+(?=\]| web)/g, "PID")
        .replaceAll(/\d/g, (digit, at: number, text: string) => (at > text.indexOf(">") + 1 ? "0" : digit)),
    );
    assert.deepEqual(shapes.slice(2), shapes.slice(0, 2));
    assert.deepEqual(
      lines.slice(2).map((line) => line.split(" | ")[0]),
      ["local3.info web: out", "local3.err web: err"],
    );
  }
});

test("rsyslog receives every line over TCP and UDP", async () => {
  for (const scheme of ["tcp", "udp"]) {
    await ran("seq 1 1000", "syslog", { "syslog-address": `${scheme}://127.0.0.1`, tag: scheme });
    const numbers = (): number[] =>
      rsyslog
        .received()
        .flatMap((line) => new RegExp(`^daemon.info ${scheme}: (\\d+)`).exec(line)?.slice(1).map(Number) ?? []);
    await untilPasses(() => assert.equal(numbers().length, 1000));
    assert.equal(new Set(numbers()).size, 1000);
  }
});

test("journald gets Docker's fields, also if it starts late, and a stopped one blocks no container", async (t) => {
  const container = await ran(BOTH, "journald", { tag: "app/{{.Name}}", labels: "com.example.team", env: "STAGE" });
  const { id, name } = container.view();
  assert.deepEqual(await logOf(container), ["out", "", "err"]);
  const journald = await startJournald();
  t.after(() => journald.stop());
  const match = `CONTAINER_ID_FULL=${id}`;
  await untilPasses(async () => assert.equal((await journalEntries(match)).length, 3));
  assert.partialDeepStrictEqual(await journalEntries(match), [
    {
      MESSAGE: "out",
      PRIORITY: "6",
      CONTAINER_ID: id.slice(0, 12),
      CONTAINER_NAME: name,
      IMAGE_NAME: "tiny",
      CONTAINER_TAG: `app/${name}`,
      SYSLOG_IDENTIFIER: `app/${name}`,
      COM_EXAMPLE_TEAM: "a\nb",
      STAGE: "prod",
    },
    { MESSAGE: "" },
    { MESSAGE: "err", PRIORITY: "3" },
  ]);

  journald.process.kill("SIGSTOP");
  const flood = await ran("seq 1 50000", "journald", { "max-size": "64k", "max-file": "2" });
  await flood.remove({ force: false, volumes: true });
  journald.process.kill("SIGCONT");
  await untilPasses(async () => assert.equal((await journalEntries("MESSAGE=50000")).length, 1));
  const counts = (await journalEntries(`CONTAINER_ID_FULL=${flood.id}`)).map(({ MESSAGE }) =>
    Number(/^tsswarm: (\d+) log lines are missing/.exec(String(MESSAGE))?.[1] ?? 1),
  );
  assert.ok(counts.length < 50_000);
  assert.equal(
    counts.reduce((sum, count) => sum + count),
    50_000,
  );
});
