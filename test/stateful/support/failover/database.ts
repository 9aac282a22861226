// PostgreSQL with automatic failover between a manager and a worker, with default settings. The other two managers hold
// the quorum.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { runProgram } from "../../../cluster/support/program.ts";
import { type TestLab, openTestLab } from "../../../cluster/support/test-lab.ts";
import { isFrozen } from "../../../volumes/support/protection.ts";
import { succeeded } from "../machines.ts";
import { amcheck, clientCommand } from "../pgbench.ts";
import { DATA_DIR, IMAGE_CHANGES, postgresArchive } from "../postgres-image.ts";
import { type Ack, Clients, HOST_PORT } from "./clients.ts";

export const PAIR = ["m1", "w1"];
export const QUORUM = ["m2", "m3"];
const IMAGE = "tsswarm/postgres:1";

export interface Observed {
  /** The nodes that acknowledged inserts, without consecutive repetitions. */
  readonly writers: readonly string[];
  /** Acknowledged, but no longer in the table. */
  readonly lost: readonly Ack[];
  readonly froze: boolean;
}

export class FailoverDatabase {
  readonly lab: TestLab;
  readonly clients: Clients;
  readonly #lost = new Set<Ack>();

  private constructor(lab: TestLab) {
    this.lab = lab;
    this.clients = new Clients(lab, PAIR);
  }

  static async open(name: string, options: string): Promise<FailoverDatabase> {
    return FailoverDatabase.deploy(await openTestLab({ name, managers: 3, workers: 1 }), options);
  }

  /** `options` are those of the volume's mount. */
  static async deploy(lab: TestLab, options: string): Promise<FailoverDatabase> {
    lab.entryNode = "m2";
    const archive = `${lab.scratch}/postgres.tar`;
    await writeFile(archive, postgresArchive());
    await lab.run("import", ...IMAGE_CHANGES.flatMap((change) => ["--change", change]), archive, IMAGE);
    await lab.create(
      "db",
      ...QUORUM.flatMap((node) => ["--constraint", `node.hostname!=${node}`]),
      ...["--mount", `source=data,target=${DATA_DIR},${options}`],
      ...["--publish", "5432:5432", "--publish", `mode=host,published=${HOST_PORT},target=5432`],
      ...["--health-cmd", "pg_isready --host=127.0.0.1 --username=postgres --timeout=20"],
      ...["--health-interval", "3s", "--health-start-period", "2m", IMAGE],
    );
    await lab.untilRunning("db", 1);
    // A replica from the middle of initdb is no database.
    const startMs = Date.now();
    await lab.until((view) => view.volumes("data").find(({ disk }) => (disk?.replicatedAtMs ?? 0) > startMs));
    return new FailoverDatabase(lab);
  }

  /** Runs `action`, after which the database must be up, and checks its integrity through the routing mesh. */
  async observe(action: () => Promise<void>): Promise<Observed> {
    const { clients, lab } = this;
    const from = Math.max(0, clients.acks.length - 1);
    let froze = false;
    const watch = setInterval(() => (froze ||= PAIR.some((node) => isFrozen(lab, node))), 100);
    await action().finally(() => clearInterval(watch));
    const acks = [...clients.acks];
    const query = [...clientCommand(lab.lab, lab.address("m2"), "psql"), "-XAtc", "SELECT id, payload FROM ledger"];
    const rows = new Set(succeeded(query, await runProgram(query)).split("\n"));
    const lost = acks.filter((ack) => !rows.has(`${ack.id}|${ack.node}`) && !this.#lost.has(ack));
    for (const ack of lost) this.#lost.add(ack);
    await amcheck(lab.lab, lab.address("m2"));
    const nodes = acks.slice(from).map(({ node }) => node);
    assert.ok(nodes.length > 1, "no insert was acknowledged");
    return { writers: nodes.filter((node, index) => node !== nodes[index - 1]), lost, froze };
  }
}
