// Checks that this version reads what nodes store from 0.2.0 on: standalone containers, local networks, events, built
// images and the build cache.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { CacheRecords } from "../../../agent/builder/cache/records.ts";
import { EventFiles } from "../../../agent/engine/event-files.ts";
import { hasRestartPolicy, readRecords, writeStored } from "../../../agent/engine/standalone/records.ts";
import { ImageStore } from "../../../agent/index.ts";
import { Records } from "../../../agent/network/local/records.ts";
import { migrateNodeFiles } from "../../../deploy/daemon/migrations/run.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { stateOf } from "../../releases/fixture.ts";
import { RELEASES } from "../../releases/releases.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const never = new AbortController().signal;
const deps = { clock: new ManualClock(), random: seededRandom(1), logger };

for (const { commit: release } of RELEASES.filter(({ level }) => level >= 2)) {
  test(`the standalone containers of ${release} have their settings, state and networks`, async (t) => {
    const state = await stateOf(t, release);
    const all = readdirSync(`${state}/engine`).map((id) => readRecords(join(state, "engine", id)));
    const [tool, ended] = ["tool", "ended"].map((name) => all.find((records) => records?.stored.name === name));
    assert.ok(all.length === 2 && tool !== undefined && ended !== undefined);
    assert.deepEqual([tool.state.isRunning, hasRestartPolicy(tool.stored)], [true, true]);
    assert.deepEqual(Object.values(tool.stored.networkNames).sort(), ["near", "open"]);
    assert.deepEqual([ended.state.isRunning, ended.state.exitCode, hasRestartPolicy(ended.stored)], [false, 4, false]);
    assert.partialDeepStrictEqual(new Records({ dir: `${state}/networks`, logger }).read(), [
      { spec: { name: "near", labels: { kind: "kept" } }, ipam: [{ subnet: "10.60.0.0/24", gateway: "10.60.0.1" }] },
    ]);
    const { events } = await new EventFiles({ dir: `${state}/events`, logger }).load();
    assert.partialDeepStrictEqual(events, [{ type: "container", action: "die", id: ended.stored.id }]);
  });

  test(`a container that ${release} created with apparmor=unconfined keeps that`, async (t) => {
    const state = await stateOf(t, release);
    const engine = `${state}/engine`;
    const dir = join(engine, readdirSync(engine)[0] ?? "");
    const { stored } = readRecords(dir) ?? assert.fail();
    assert.equal(stored.config.container.apparmor, "");
    const description = stored.config.description.replace('"securityOptions":[', '$&"apparmor:unconfined"');
    await writeStored(dir, { ...stored, config: { ...stored.config, description } });
    await migrateNodeFiles(state);
    assert.equal(readRecords(dir)?.stored.config.container.apparmor, "unconfined");
  });

  test(`the image that ${release} built has its files, and its step is in the build cache`, async (t) => {
    const state = await stateOf(t, release);
    const cache = new CacheRecords({ ...deps, dir: `${state}/build` });
    await cache.open();
    assert.partialDeepStrictEqual(cache.all(), [{ description: "COPY built.txt /" }]);
    const store = new ImageStore({ ...deps, dir: `${state}/images`, inUse: () => new Map() });
    await store.open(never);
    const { config, layers } = await store.resolve("built:1");
    assert.deepEqual(config.config.Labels, { kind: "kept" });
    assert.deepEqual(
      layers.map((layer) => readFileSync(join(layer, "built.txt"), "utf8")),
      ["built\n"],
    );
    await store.close();
  });
}
