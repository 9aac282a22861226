// A lab whose nodes can be upgraded and rebooted. Their daemons restart by themselves, so use `hosts` to switch them off.

import { after } from "node:test";
import { formCluster, loadImage } from "../../../deploy/lab/cluster.ts";
import { demoImage } from "../../../deploy/lab/demo-image.ts";
import { type Lab, saveLab } from "../../../deploy/lab/lab.ts";
import { connectNode, createSwitch } from "../../../deploy/lab/network.ts";
import { labDown } from "../../../deploy/lab/up-down.ts";
import { writeFile } from "../../../deploy/packaging/package/tree.ts";
import { defined } from "../../../proto/base/assert.ts";
import { type TestLab, type TestLabOptions, openTestLab } from "../../cluster/support/test-lab.ts";
import { bound } from "../../cluster/support/timeouts.ts";
import { LabHost } from "./lab-host.ts";
import { type Source, THIS_SOURCE, copyBundle, installFiles, shell } from "./packages.ts";

/** Without a health check, a new task gets requests before it listens. */
export const SERVER: readonly string[] = [
  "--health-cmd=wget -qO- http://127.0.0.1/health",
  "--health-interval=500ms",
  "--health-retries=100",
  "tsswarm/demo:1",
];

export interface HostLabOptions extends TestLabOptions {
  /** What the hosts have installed at first. */
  readonly installed?: Source;
}

export async function openHostLab(
  options: HostLabOptions,
): Promise<{ readonly lab: TestLab; readonly hosts: LabHosts }> {
  const hosts = new LabHosts();
  // Before the lab's own teardown, or the daemons would restart.
  after(() => hosts.close());
  const up = (lab: Lab, signal: AbortSignal): Promise<void> =>
    hosts.up(lab, options.installed ?? THIS_SOURCE, signal).catch(async (error: unknown) => {
      await hosts.close();
      await labDown(lab, bound());
      throw error;
    });
  return { hosts, lab: await openTestLab({ ...options, up }) };
}

export class LabHosts {
  /** The nodes that ran `systemctl reboot`, in order. */
  readonly reboots: string[] = [];
  readonly #hosts = new Map<string, LabHost>();

  async up(lab: Lab, installed: Source, signal: AbortSignal): Promise<void> {
    await saveLab(lab);
    const sources = [...new Set([installed, THIS_SOURCE])];
    await Promise.all([createSwitch(lab, signal), ...sources.map((source) => copyBundle(lab, source))]);
    const install = installFiles(lab, { revision: 1, version: installed.version });
    for (const node of lab.nodes) {
      const host = new LabHost(lab, node, () => this.reboots.push(node.name));
      this.#hosts.set(node.name, host);
      await Promise.all([connectNode(lab, node, signal), shell(install, host.env)]);
    }
    await Promise.all(this.#hosts.values().map((host) => host.boot()));
    await Promise.all([
      formCluster(lab, signal),
      ...lab.nodes.map((node) => loadImage(lab, node, demoImage(), signal)),
    ]);
  }

  get(node: string): LabHost {
    return defined(this.#hosts.get(node), `the host of ${node}`);
  }

  /** The node notices within 10 seconds. */
  requireReboot(node: string): void {
    writeFile(`${this.get(node).root}/run/reboot-required`, "");
  }

  /** The node does not return from a reboot until `powerCycle`. */
  keepOff(node: string): void {
    this.get(node).staysOff = true;
  }

  async powerCycle(node: string): Promise<void> {
    const host = this.get(node);
    await host.powerOff();
    host.staysOff = false;
    await host.boot();
  }

  async close(): Promise<void> {
    await Promise.all(this.#hosts.values().map((host) => host.close()));
  }
}
