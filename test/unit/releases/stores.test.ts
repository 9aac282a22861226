// Checks that this version reads the images and volumes of earlier releases, with their contents.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ImageStore, LocalVolumes } from "../../../agent/index.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { stateOf } from "../../releases/fixture.ts";
import { RELEASES } from "../../releases/releases.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const never = new AbortController().signal;
const deps = { clock: new ManualClock(), random: seededRandom(1), logger };

for (const { commit: release, level } of RELEASES) {
  test(`an image of ${release} is resolved to its layers`, async (t) => {
    const dir = `${await stateOf(t, release)}/images`;
    const store = new ImageStore({ ...deps, dir, inUse: () => new Map() });
    await store.open(never);
    const { config, layers } = await store.resolve("small:1");
    assert.deepEqual(Object.keys(config.config.Volumes ?? {}), ["/data"]);
    assert.deepEqual(
      layers.map((layer) => readFileSync(join(layer, "hello.txt"), "utf8")),
      ["hello\n"],
    );
    // Closing records image usage, so the directory must still exist.
    await store.close();
  });

  test(`the volumes of ${release} keep their data and reference counts`, async (t) => {
    const dir = `${await stateOf(t, release)}/volumes`;
    const volumes = new LocalVolumes({ ...deps, dir });
    await volumes.open();
    const { containers, labels, mountpoint } = volumes.get("rows");
    assert.deepEqual([containers, labels], [1, { kind: "kept" }]);
    assert.equal(readFileSync(join(mountpoint, "count"), "utf8"), "1\n");
    // Some are the image's anonymous volumes, which are removed with their containers.
    assert.equal(volumes.list().length, [3, 4, 5, 10][level - 1]);
    if (level >= 4)
      assert.equal(readFileSync(join(volumes.get("blog_dir.data").mountpoint, "post"), "utf8"), "a post\n");
    if (level >= 3) assert.equal(readFileSync(join(volumes.get("restored").mountpoint, "table"), "utf8"), "a row\n");
    if (level >= 2) assert.equal(readFileSync(join(volumes.get("tables").mountpoint, "table"), "utf8"), "a row\n");
  });
}
