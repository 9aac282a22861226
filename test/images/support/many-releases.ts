// Deploys many releases that each build a layer of their own, and checks which nodes hold which builds.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, globSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { RELEASES_MAX } from "../../../proto/model/service/releases.ts";
import { openTestLab } from "../../cluster/support/test-lab.ts";
import { untilPasses } from "../../support/time/until-passes.ts";

export interface Size {
  readonly releases: number;
  readonly layerBytes: number;
}

const COMPOSE = `services:
  web:
    build: .
    stop_signal: SIGKILL
    deploy: {update_config: {monitor: 100ms}, placement: {constraints: [node.hostname==m2]}}
`;
/** The first stage leaves a layer that only the build cache has. */
const DOCKERFILE = "FROM scratch AS files\nCOPY layer /built/\nFROM tsswarm/demo:1\nCOPY --from=files /built/layer /\n";

/** m1 builds, m2 runs the service, and m3 has no use for the builds until m1 is lost. */
export async function testManyReleases({ layerBytes, releases }: Size): Promise<void> {
  const lab = await openTestLab({ name: "relimg", managers: 3, workers: 0, heartbeatPeriodMs: 1_000 });
  const dir = `${lab.scratch}/shop`;
  const lastTen = (last: number): readonly number[] =>
    Array.from({ length: RELEASES_MAX }, (_, at) => last - RELEASES_MAX + 1 + at);
  const sizesOf = (node: string, pattern: string): readonly number[] =>
    globSync(`${labNodePaths(lab.lab.name, node).stateDir}/images/${pattern}`)
      .filter((path) => existsSync(path))
      .map((path) => statSync(path).size);
  /** The size of the file tells its release. */
  const unpacked = (node: string, path = "layer"): readonly number[] =>
    sizesOf(node, `layers/*/{fs,tree}/${path}`)
      .map((size) => size - layerBytes)
      .sort((a, b) => a - b);
  const archives = (node: string): number =>
    sizesOf(node, "content/sha256/*").filter((size) => size > layerBytes && size < layerBytes + 65_536).length;

  test(`after ${releases} releases, no node holds more than the kept releases need`, async () => {
    mkdirSync(dir);
    writeFileSync(`${dir}/compose.yml`, COMPOSE);
    writeFileSync(`${dir}/Dockerfile`, DOCKERFILE);
    for (let release = 1; release <= releases; release++) {
      writeFileSync(`${dir}/layer`, randomBytes(layerBytes + release));
      await lab.run("up", "-q", "-f", `${dir}/compose.yml`);
    }
    const kept = lastTen(releases);
    await untilPasses(() => {
      assert.deepEqual(
        ["m1", "m2", "m3"].map((node) => unpacked(node)),
        [kept, kept, []],
      );
      assert.deepEqual(unpacked("m1", "built/layer"), kept);
      assert.deepEqual(["m1", "m2", "m3"].map(archives), [2 * RELEASES_MAX, RELEASES_MAX, 0]);
    });
  });

  test("a prune of all nodes leaves the kept releases", async () => {
    assert.match(await lab.run("system", "prune", "--cluster", "-f"), /^m1 .*\nm2 .*\nm3 .*\nTotal reclaimed/m);
    assert.deepEqual([unpacked("m1"), unpacked("m2")], [lastTen(releases), lastTen(releases)]);
    assert.deepEqual(unpacked("m1", "built/layer"), []);
    assert.match(await lab.run("--node", "m2", "system", "df"), /^Images .* \(0%\)$/m);
  });

  test("the oldest release outlives the node that built it, which removes it on its return", async () => {
    const oldest = releases - RELEASES_MAX + 1;
    await lab.powerOff("m1");
    lab.entryNode = "m3";
    await untilPasses(() => assert.deepEqual(unpacked("m3"), lastTen(releases)));
    const { code, stderr, stdout } = await lab.tsswarm("m3", ["system", "df", "--cluster"]);
    assert.match(stdout, /^m1 +- .*\nm2 +[\d.]+[kMG]B /m);
    assert.deepEqual([code, stderr], [1, "Error: no result from node m1: it is down\n"]);
    await lab.run("rollback", "shop", "--to", String(oldest), "--yes");
    assert.equal(await lab.run("exec", "shop_web.1", "wc", "-c", "/layer"), `${layerBytes + oldest} /layer\n`);
    // This release pushes out the second oldest. The rollback's release still needs the oldest build.
    await lab.run("service", "update", "--env-add", "A=1", "shop_web");
    await lab.start("m1");
    const kept = lastTen(releases).filter((release) => release !== oldest + 1);
    await untilPasses(() => assert.deepEqual(unpacked("m1"), kept));
  });
}
