// Tests that `tsswarm volume` prints the same output as Docker, using real volumes in a directory.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { after, test } from "node:test";
import { Command } from "commander";
import { createVolumeHandlers } from "../../../../agent/index.ts";
import { LocalVolumes } from "../../../../agent/volume/local.ts";
import { createDaemonClient } from "../../../../deploy/client/client.ts";
import type { Context } from "../../../../deploy/cli/context.ts";
import { addVolume } from "../../../../deploy/cli/volume/volume.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { InfoResponse, type LocalService, VersionResponse } from "../../../../proto/gen/local.ts";
import type { Client } from "../../../../proto/rpc/methods.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { bufferedText } from "../../../support/buffered-text.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";

const dir = await mkdtemp(join(tmpdir(), "tsswarm-volume-cli-"));
const { signal } = new AbortController();
const volumes = new LocalVolumes({
  dir,
  clock: new ManualClock(Date.UTC(2026, 0, 2, 3, 4, 5)),
  random: seededRandom(1),
  logger: silentLogger,
});
await volumes.open();
after(() => rm(dir, { recursive: true, force: true, maxRetries: 5 }));

interface Said {
  readonly out: string;
  readonly err: string;
  readonly code: number;
}

async function run(words: readonly string[], input = ""): Promise<Said> {
  const handlers = createVolumeHandlers(volumes, () => undefined);
  const calls = Object.entries(handlers).map(([name, handler]) => [
    name,
    (request: never) =>
      (handler as (input: never, context: object) => unknown)(request, { signal, caller: LOCAL.caller }),
  ]);
  const [stdout, stderr] = [new PassThrough(), new PassThrough()];
  let code = 0;
  const context: Context = {
    ...createDaemonClient({
      local: () =>
        Promise.resolve({
          ...(Object.fromEntries(calls) as Client<typeof LocalService>),
          info: () => Promise.resolve(InfoResponse.create()),
          version: () => Promise.resolve(VersionResponse.create({ version: "0.5.0" })),
        }),
      control: () => Promise.reject(new Error("volumes are the node's own")),
      http: () => Promise.reject(new Error("nothing is asked of Docker's API")),
      signal: new AbortController().signal,
    }),
    takeSignals: () => undefined,
    signal,
    stdin: Readable.from([input]),
    stdout,
    stderr,
    env: {},
    now: () => 0,
    exit: (status) => (code = status),
  };
  const command = new Command("volume");
  addVolume(command, context);
  await command.parseAsync(words, { from: "user" });
  return { out: bufferedText(stdout), err: bufferedText(stderr), code };
}

test("creates, lists, inspects and removes volumes with docker's output", async () => {
  const options = ["--label", "tier=db", "-o", "type=tmpfs", "-o", "device=tmpfs", "-o", "o=size=1m,uid=5"];
  assert.equal((await run(["create", ...options, "memory"])).out, "memory\n");
  assert.equal((await run(["create", "--name", "data"])).out, "data\n");
  assert.equal((await run(["create", "data"])).out, "data\n");
  assert.equal((await run(["ls"])).out, "DRIVER    VOLUME NAME\nlocal     data\nlocal     memory\n");
  assert.equal((await run(["ls", "-q", "--filter", "label=tier=db"])).out, "memory\n");
  assert.equal((await run(["ls", "--format", "{{.Name}}: {{.Labels}}", "-f", "name=mem"])).out, "memory: tier=db\n");
  assert.deepEqual(JSON.parse((await run(["inspect", "memory"])).out), [
    {
      CreatedAt: "2026-01-02T03:04:05.000Z",
      Driver: "local",
      Labels: { tier: "db" },
      Mountpoint: `${dir}/memory/_data`,
      Name: "memory",
      Options: { type: "tmpfs", device: "tmpfs", o: "size=1m,uid=5" },
      Scope: "local",
    },
  ]);
  await volumes.hold(
    {
      containerId: "c",
      task: "db.1 (t1)",
      uses: [{ name: "data", driver: "", labels: {}, options: {}, target: "/data", image: undefined }],
    },
    signal,
  );
  assert.equal((await run(["ls", "-q", "-f", "dangling=true"])).out, "memory\n");
  assert.deepEqual(await run(["rm", "data", "nope"]), {
    out: "",
    err: "Error response from daemon: remove data: volume is in use - [db.1 (t1)]\nError response from daemon: get nope: no such volume\n",
    code: 1,
  });
  assert.deepEqual(await run(["rm", "--force", "nope"]), { out: "nope\n", err: "", code: 0 });
  await volumes.forget("c", signal);
  await assert.rejects(
    run(["create", "--driver", "rexray/ebs", "x1"]),
    /"rexray\/ebs": managed plugins are not supported/,
  );
  await assert.rejects(run(["create", "--name", "a1", "b1"]), /cannot specify a volume name through both/);
  await assert.rejects(run(["ls", "--filter", "size=1"]), /valid filters are dangling, driver, label, name/);
});

test("prune removes anonymous volumes, or all unused ones with --all, after confirmation", async () => {
  const name = (await run(["create"])).out.trim();
  assert.match(name, /^[0-9a-f]{64}$/);
  await writeFile(join(dir, "data/_data/file"), "x".repeat(1_500));
  const asked = await run(["prune"], "n\n");
  assert.match(asked.err, /^WARNING! This will remove anonymous local volumes not used by at least one container\.\n/);
  assert.equal(asked.out, "");
  assert.equal((await run(["prune"], "y\n")).out, `Deleted Volumes:\n${name}\n\nTotal reclaimed space: 0B\n`);
  assert.equal((await run(["prune", "-f"])).out, "Total reclaimed space: 0B\n");
  const filtered = await run(["prune", "-af", "--filter", "label!=tier"]);
  assert.equal(filtered.out, "Deleted Volumes:\ndata\n\nTotal reclaimed space: 1.5kB\n");
  assert.equal((await run(["ls", "-q"])).out, "memory\n");
});
