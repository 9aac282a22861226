// A lab with a routed service, which is upgraded through the CLI.

import assert from "node:assert/strict";
import { existsSync, readFileSync, readdirSync } from "node:fs";
import type { TestContext } from "node:test";
import { VERSION } from "../../../proto/model/levels.ts";
import type { Ran } from "../../cluster/support/program.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import { bound } from "../../cluster/support/timeouts.ts";
import { Traffic } from "../../cluster/support/traffic.ts";
import { type HostLabOptions, type LabHosts, openHostLab } from "./host-lab.ts";
import { type LabPackage, buildArchive } from "./packages.ts";

export class UpgradeLab {
  readonly lab: TestLab;
  readonly hosts: LabHosts;
  readonly #ownImages = new Set<string>();

  private constructor(lab: TestLab, hosts: LabHosts) {
    this.lab = lab;
    this.hosts = hosts;
  }

  static async open(options: HostLabOptions): Promise<UpgradeLab> {
    const { hosts, lab } = await openHostLab(options);
    if (options.topology === "sites") await lab.run("swarm", "update", "--encrypt-data-path");
    const flags = ["--name=web", "--mode=global", "--route=shop.test:80", "--update-monitor=0s"];
    await lab.run("service", "create", ...flags, "tsswarm/demo:1");
    return new UpgradeLab(lab, hosts);
  }

  /** The images that the node has now are the test's, and no leftovers of an upgrade. */
  async noteImages(node: string): Promise<void> {
    const { images } = await this.lab.local(node).listImages({}, { signal: bound() });
    for (const { id } of images) this.#ownImages.add(id);
  }

  /** The flag that the first upgrade needs. */
  async previous(version: string = VERSION): Promise<string> {
    return `--previous=${await buildArchive(this.lab.lab, { revision: 1, version })}`;
  }

  async upgrade(to: LabPackage, ...flags: readonly string[]): Promise<Ran> {
    const file = await buildArchive(this.lab.lab, to);
    return this.lab.tsswarm("m1", [
      "system",
      "upgrade",
      "--no-backup",
      "--monitor=500ms",
      "--timeout=40s",
      ...flags,
      file,
    ]);
  }

  /** The returned function fails if a request was lost or a task was replaced. */
  async startTraffic(t: TestContext): Promise<() => Promise<void>> {
    const tasks = (): Promise<readonly string[]> =>
      this.lab.until((view) =>
        [...view.running()]
          .flatMap((name) => view.wanted(name))
          .map(({ id, serviceName, status }) => `${serviceName} ${id} ${status.container?.pid ?? 0}`)
          .sort(),
      );
    const before = await tasks();
    const clients = ["m1", "w1"].map((node) => Traffic.toRoute(this.lab, { node, host: "shop.test" }));
    t.after(() => clients.forEach((client) => client.stop()));
    const check = async (): Promise<void> => {
      await Promise.all(clients.map((client) => client.check()));
      assert.deepEqual(await tasks(), before);
    };
    await check();
    return check;
  }

  /** Waits for the nodes to clean up. Each must run this revision, and keep nothing of the upgrade but its package. */
  async assertSettledAt(revision: number, release: string = VERSION): Promise<void> {
    const version = `${release}-${revision}`;
    const nodes = await this.lab.until((view) =>
      view.nodes().some((node) => node.hostOrder) ? undefined : view.nodes(),
    );
    for (const { description, host } of nodes) {
      const name = description.hostname;
      const { paths, root } = this.hosts.get(name);
      const { images } = await this.lab.local(name).listImages({}, { signal: bound() });
      assert.partialDeepStrictEqual(host, { installed: { version }, hasPackage: true });
      assert.equal(readFileSync(`${root}/tsswarm/package-version`, "utf8").trim(), version);
      const kept = `tsswarm_${version}_${host?.installed?.architecture}.archive`;
      assert.deepEqual(readdirSync(`${paths.stateDir}/packages`).sort(), [kept, `${kept}.sha256`]);
      const leftovers = [
        ...images.filter(({ id, tags }) => !this.#ownImages.has(id) && !tags.some((tag) => tag.startsWith("tsswarm/"))),
        ...["engine", "images/tmp"].flatMap((dir) => readdirSync(`${paths.stateDir}/${dir}`)),
        ...[`${paths.stateDir}/installer`, `${paths.stateDir}/held-level`, `${root}/tsswarm-upgrade.service`].filter(
          existsSync,
        ),
      ];
      assert.deepEqual({ name, leftovers }, { name, leftovers: [] });
    }
  }

  /** A failure shows the command's output and the end of each daemon's log. */
  assertExit({ code, stderr, stdout }: Ran, expected: 0 | RegExp): void {
    const logs = this.lab.lab.nodes.map(
      ({ name }) => `${name}: ${readFileSync(this.hosts.get(name).paths.log, "utf8").slice(-2_000)}`,
    );
    assert.ok(expected === 0 ? code === 0 : code === 1 && expected.test(stderr), [stdout, stderr, ...logs].join("\n"));
  }
}
