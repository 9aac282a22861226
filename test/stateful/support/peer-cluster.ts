// Clustered software in a lab, deployed from its stack file in docs/examples: three members on three nodes.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { TaskState } from "../../../proto/model/task/state.ts";
import { ROOT } from "../../support/source-tree.ts";
import type { Machines } from "./machines.ts";

const MEMBERS = 3;

export interface Member {
  readonly slot: number;
  readonly node: string;
  readonly containerId: string;
}

export interface Software {
  /** The name of the example's directory, the stack and its service. */
  readonly name: string;
  readonly archive: Buffer;
  /** The Dockerfile instructions for `tsswarm import`. */
  readonly imageChanges: readonly string[];
  /** Rejects unless the cluster acknowledges the value. */
  write(member: Member, value: string): Promise<void>;
  /** Every stored value. Rejects unless the member is in a working cluster of all three, by their host names. */
  read(member: Member): Promise<readonly string[]>;
  /** Rejects until the member has noticed that `lost` is gone. For software that may hang if a peer returns sooner. */
  assertLost?(member: Member, lost: Member): Promise<void>;
}

export class PeerCluster {
  readonly machines: Machines;
  readonly software: Software;
  readonly service: string;
  #version = 0;

  constructor(machines: Machines, software: Software) {
    this.machines = machines;
    this.software = software;
    this.service = `${software.name}_${software.name}`;
  }

  /** Imports the next version of the image on one manager, and deploys the stack with it. */
  async deploy(): Promise<void> {
    const { archive, imageChanges, name } = this.software;
    this.#version += 1;
    const image = `tsswarm/${name}:${this.#version}`;
    const path = `${this.machines.lab.scratch}/image.tar`;
    await writeFile(path, archive);
    const changes = [...imageChanges, `ENV VERSION=${this.#version}`].flatMap((change) => ["--change", change]);
    await this.machines.run(["import", ...changes, path, image]);
    process.env[`${name.toUpperCase()}_IMAGE`] = image;
    await this.machines.run(["stack", "deploy", "--compose-file", `${ROOT}/docs/examples/${name}/stack.yml`, name]);
  }

  /** The members that are running and healthy now, by slot. */
  running(): Promise<readonly Member[]> {
    return this.machines.lab.until((view) =>
      view
        .wanted(this.service)
        .filter(({ status }) => status.state === TaskState.RUNNING)
        .map(({ nodeId, slot, status }) => ({
          slot,
          node: view.nodes().find(({ id }) => id === nodeId)?.description.hostname ?? "",
          containerId: status.container?.containerId ?? "",
        }))
        .toSorted((a, b) => a.slot - b.slot),
    );
  }

  /** All three members. Rejects unless they run, each on its own node. */
  async members(): Promise<readonly Member[]> {
    const members = await this.running();
    assert.equal(new Set(members.map(({ node }) => node)).size, MEMBERS, `running: ${JSON.stringify(members)}`);
    return members;
  }

  /** The service's tasks and last log lines, for a failure message. */
  async describe(): Promise<string> {
    const tasks = await this.machines.attempt(["service", "ps", "--no-trunc", this.service]);
    const logs = await this.machines.attempt(["service", "logs", "--tail", "25", this.service]);
    return [tasks, logs].map(({ stdout, stderr }) => stdout + stderr).join("\n");
  }
}
