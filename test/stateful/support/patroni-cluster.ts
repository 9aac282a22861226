// The Patroni example in a lab, deployed as the stack "pg": its members, their roles and their rows.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { eventually } from "../../cluster/support/timeouts.ts";
import { type Machines, succeeded } from "./machines.ts";
import { EXAMPLE_DIR } from "./patroni-base.ts";
import type { Member } from "./peer-cluster.ts";

const POLL = { stepMs: 1_000 };
const STANDBYS = "SELECT sync_state FROM pg_stat_replication WHERE state = 'streaming' ORDER BY 1";

export class PatroniCluster {
  readonly #machines: Machines;

  constructor(machines: Machines) {
    this.#machines = machines;
  }

  /** Creates what the example needs, and deploys it. `archive` is its base image. */
  async install(archive: string): Promise<void> {
    const { lab } = this.#machines;
    for (const user of ["superuser", "replication", "app"]) {
      const words = ["secret", "create", `pg_${user}_password`, "-"];
      succeeded(words, await lab.tsswarm(lab.entryNode, words, { input: `${randomBytes(24).toString("hex")}\n` }));
    }
    await this.#machines.run(["import", archive, "tsswarm/debian:1"]);
    await this.deploy("tsswarm/debian:1");
  }

  async deploy(baseImage: string): Promise<void> {
    process.env["DEBIAN_IMAGE"] = baseImage;
    await this.#machines.run(["up", "-f", `${EXAMPLE_DIR}/stack.yml`, "-p", "pg"]);
  }

  members(): Promise<readonly Member[]> {
    return this.#machines.lab.until((view) =>
      view.wanted("pg_postgres").map(({ nodeId, slot, status }) => ({
        slot,
        node: view.nodes().find(({ id }) => id === nodeId)?.description.hostname ?? "",
        containerId: status.container?.containerId ?? "",
      })),
    );
  }

  /** The output is empty if the member does not answer. */
  async query({ containerId, node }: Member, sql: string): Promise<string> {
    return (await this.#machines.attempt(["exec", containerId, "psql", "-Atc", sql, "app"], node)).stdout.trim();
  }

  /** Waits until both other members stream from the primary and Patroni may promote one. Returns the primary. */
  untilComplete(): Promise<Member> {
    const find = async (): Promise<Member | undefined> => {
      for (const member of await this.members()) {
        if ((await this.query(member, STANDBYS)) !== "async\nsync") continue;
        const list = await this.#machines.attempt(["exec", member.containerId, "patronictl", "list"], member.node);
        if (list.stdout.includes("Sync Standby")) return member;
      }
      return undefined;
    };
    return eventually(find, () => "a primary has a synchronous and an asynchronous standby", POLL);
  }

  /** Waits, because standbys apply rows after the commit. */
  async untilAllHave(ids: readonly string[]): Promise<void> {
    const members = await this.members();
    assert.deepEqual(members.map(({ node }) => node).toSorted(), this.#machines.names);
    for (const member of members) {
      let lost = ids;
      const check = async (): Promise<true | undefined> => {
        const stored = new Set((await this.query(member, "SELECT id FROM ledger")).split("\n"));
        lost = ids.filter((id) => !stored.has(id));
        return lost.length === 0 ? true : undefined;
      };
      const describe = (): string => `postgres-${member.slot} lacks ${lost.length} of ${ids.length} acknowledged rows`;
      await eventually(check, describe, { ...POLL, boundMs: 20_000 });
    }
  }

  /** The stack's tasks and last log lines, for a failure message. */
  async describe(): Promise<string> {
    const logs = ["pg_postgres", "pg_primary", "proxied"].map((name) => ["service", "logs", "--tail", "30", name]);
    const commands = [["stack", "ps", "--no-trunc", "pg"], ...logs];
    const results = await Promise.all(commands.map((words) => this.#machines.attempt(words)));
    return results.map(({ stdout, stderr }) => stdout + stderr).join("\n");
  }
}
