// The tests that a cluster across sites must pass, with or without delay, and a view of the nodes' paths.

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { copyFile, mkdir, readFile, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { DEMO, NetworkProbes, urlOf } from "../../cluster/support/network-probes.ts";
import { runProgram } from "../../cluster/support/program.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import { eventually } from "../../cluster/support/timeouts.ts";

const FILE = randomBytes(2_000_000);
const CHECKSUM = `${createHash("sha256").update(FILE).digest("hex")}  -\n`;

export class Sites {
  readonly #lab: TestLab;
  #probes: NetworkProbes | undefined;

  constructor(lab: TestLab) {
    this.#lab = lab;
  }

  get nodes(): readonly string[] {
    return this.#lab.lab.nodes.map(({ name }) => name);
  }

  get probes(): NetworkProbes {
    return this.#probes ?? assert.fail("the network has not been created");
  }

  async createNetwork(): Promise<void> {
    this.#probes = await NetworkProbes.open(this.#lab, "app");
  }

  /** Builds an image that serves /data on the node, and returns its name with the digest. */
  async buildImage(node: string, name: string): Promise<string> {
    const dir = `${this.#lab.scratch}/${name}`;
    await mkdir(dir);
    await copyFile("/bin/busybox", `${dir}/busybox`);
    await writeFile(`${dir}/data`, FILE);
    await writeFile(`${dir}/Dockerfile`, `FROM scratch\nCOPY busybox data /\nLABEL name=${name}\n`);
    const { code, stderr, stdout } = await this.#lab.tsswarm(node, ["build", "--progress=plain", "-t", name, dir]);
    assert.equal(code, 0, stderr);
    return `${name}@${/exporting manifest (sha256:\w+)/.exec(stdout + stderr)?.[1] ?? assert.fail(stderr)}`;
  }

  /** Returns the address of the node's container on the network. */
  addressOn(node: string): Promise<string> {
    return this.#lab.until((view) => {
      const task = view.tasks("eye-app").find(({ status }) => status.container?.pid === this.probes.pid(node));
      return task?.networks[0]?.addresses[0]?.split("/")[0];
    });
  }

  async reaches(from: string, to: string): Promise<boolean> {
    const url = urlOf(await this.addressOn(to));
    return (await this.probes.within(from, [], ["curl", "-sf", "--max-time", "2", url])).code === 0;
  }

  /** Waits until the containers on these nodes reach each other. */
  async untilConnected(nodes: readonly string[] = this.nodes): Promise<void> {
    for (const [index, from] of nodes.entries())
      for (const to of nodes.slice(index + 1))
        await eventually(
          async () => ((await this.reaches(from, to)) ? true : undefined),
          () => `${from} reaches ${to}`,
          { boundMs: 60_000 },
        );
  }

  /** Returns the nodes that forwarded the packets of a few requests between two containers. */
  async relaysOf(from: string, to: string): Promise<readonly string[]> {
    const counts = (): Promise<number[]> => Promise.all(this.nodes.map((node) => this.#forwarded(node)));
    const url = urlOf(await this.addressOn(to));
    const before = await counts();
    const ran = await this.probes.within(from, [], ["curl", "-sSf", "--max-time", "60", `${url}?[1-100]`]);
    assert.equal(ran.code, 0, `${from} to ${to}: ${ran.stderr}`);
    const after = await counts();
    // The nodes' own checks of their paths are a few packets per second.
    return this.nodes.filter((_, index) => (after[index] ?? 0) - (before[index] ?? 0) >= 200);
  }

  /** Waits until the traffic between the nodes passes exactly these relays. */
  async untilRelays(from: string, to: string, relays: readonly string[]): Promise<void> {
    let found: readonly string[] = [];
    await eventually(
      async () => {
        if (!(await this.reaches(from, to))) return undefined;
        found = await this.relaysOf(from, to);
        return found.join() === relays.join() ? true : undefined;
      },
      () => `${from} reaches ${to} through [${relays.join()}], not [${found.join()}]`,
      { boundMs: 60_000 },
    );
  }

  async #forwarded(node: string): Promise<number> {
    const namespace = `${labNodePaths(this.#lab.lab.name, node).runDir}/netns/tunnel`;
    const { stdout } = await runProgram(["nsenter", `--net=${namespace}`, "cat", "/proc/net/snmp"]);
    const [names = [], values = []] = stdout.split("\n").map((line) => line.split(" "));
    const count = Number(values[names.indexOf("ForwDatagrams")]);
    assert.ok(Number.isInteger(count), `${node} has a tunnel namespace`);
    return count;
  }
}

/** Registers the tests, which build on each other. w1 and w3 share a site, and w2 is in another. */
export function sitesSuite(lab: TestLab, sites: Sites): void {
  const { nodes } = sites;

  test("with the data path encrypted, the overlay and the mesh work from every node to every node", async () => {
    await lab.run("swarm", "update", "--encrypt-data-path");
    await sites.createNetwork();
    await sites.untilConnected();
    await lab.create(
      "web",
      `--replicas=${nodes.length}`,
      "--replicas-max-per-node=1",
      "--network=app",
      "--publish=8080:80",
      DEMO,
    );
    await lab.untilRunning("web", nodes.length);
    assert.deepEqual(await sites.probes.differences([{ service: "web", port: 8080 }]), []);
  });

  test("an image built on a worker behind NAT runs on all nodes, and large transfers arrive intact", async () => {
    const image = await sites.buildImage("w2", "files");
    const onEach = [`--replicas=${nodes.length}`, "--replicas-max-per-node=1", "--stop-grace-period=1s"];
    await lab.create("files", ...onEach, "--network=app", image, "/busybox", "httpd", "-f");
    await lab.untilRunning("files", nodes.length);
    const urls = (await sites.probes.truth("files")).addresses
      .filter((each) => !each.includes(":"))
      .map((each) => urlOf(each));
    const download = ["sh", "-c", 'for url; do curl -sS --max-time 60 "${url}data" | sha256sum; done', "sh", ...urls];
    const ran = await sites.probes.within("w1", [], download);
    assert.equal(ran.stdout, CHECKSUM.repeat(nodes.length), ran.stderr);
    await lab.remove("files");
  });

  test("a volume moves between sites with its data, and logs and exec follow its task", async () => {
    const dataOn = (node: string): string => `${labNodePaths(lab.lab.name, node).stateDir}/volumes/data/_data/file`;
    const mount = ["--mount=type=volume,source=data,target=/data", "--stop-grace-period=1s"];
    await lab.create("db", ...mount, "--constraint=node.hostname==w1", DEMO);
    await lab.untilRunning("db", 1);
    await lab.run("service", "update", "--constraint-rm=node.hostname==w1", "db");
    await writeFile(dataOn("w1"), FILE);
    await lab.run("volume", "move", "data", "w2");
    assert.ok(FILE.equals(await readFile(dataOn("w2"))));
    assert.match(await lab.run("service", "logs", "db"), /@w2/);
    assert.match(await lab.run("exec", "db.1", "ls", "/data"), /^file$/m);
    await lab.remove("db");
  });
}
