// A client on each node that can have the database. It connects only to its own node's copy, so it keeps writing on
// either side of a partition. It waits for a frozen server, to catch an acknowledgement after a wrong thaw.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { labNodePaths } from "../../../../deploy/lab/lab.ts";
import type { TestLab } from "../../../cluster/support/test-lab.ts";
import { eventually } from "../../../cluster/support/timeouts.ts";
import { clientProgram } from "../postgres-image.ts";

export const HOST_PORT = 15_432;
const INSERT_PAUSE_MS = 100;
const RECONNECT_PAUSE_MS = 1_000;
/** The kernel of a frozen server still responds, so these only detect one that is gone. */
const TIMEOUTS = "connect_timeout=5 keepalives_idle=5 keepalives_interval=2 tcp_user_timeout=10000";

export interface Ack {
  readonly id: number;
  readonly node: string;
  readonly atMs: number;
}

export class Clients {
  /** In the order of their arrival. */
  readonly acks: Ack[] = [];
  readonly #stop = new AbortController();
  readonly #writers: readonly Promise<void>[];
  #lastId = 0;

  constructor(lab: TestLab, nodes: readonly string[]) {
    this.#writers = nodes.map(async (node) => {
      while (!this.#stop.signal.aborted) await this.#insert(lab, node).then(() => sleep(RECONNECT_PAUSE_MS));
    });
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#writers);
  }

  /** Waits until that node's copy acknowledges an insert that is sent after this call. */
  untilWritten(node: string, boundMs?: number): Promise<Ack> {
    const [sent, from] = [this.#lastId, this.acks.length];
    const found = () => this.acks.slice(from).find((ack) => ack.node === node && ack.id > sent);
    return eventually(found, () => `${node} accepts writes`, { boundMs, stepMs: 200 });
  }

  async #insert(lab: TestLab, node: string): Promise<void> {
    const server = `host=${lab.address(node)} port=${HOST_PORT} user=postgres sslmode=disable ${TIMEOUTS}`;
    const enter = [`--net=/run/netns/${labNodePaths(lab.lab.name, node).netns}`, "--"];
    const psql = spawn("nsenter", [...enter, clientProgram("psql"), "-XqAt", "--set=ON_ERROR_STOP=1", server], {
      stdio: ["pipe", "pipe", "ignore"],
    });
    const kill = () => psql.kill("SIGKILL");
    const closed = once(psql, "close");
    this.#stop.signal.addEventListener("abort", kill);
    // If psql exits, that shows as a missing answer.
    psql.stdin.on("error", () => undefined);
    const answers = createInterface({ input: psql.stdout })[Symbol.asyncIterator]();
    for (;;) {
      const id = (this.#lastId += 1);
      psql.stdin.write(`INSERT INTO ledger VALUES (${id}, '${node}') RETURNING id;\n`);
      if ((await answers.next()).value !== `${id}`) break;
      this.acks.push({ id, node, atMs: performance.now() });
      await sleep(INSERT_PAUSE_MS);
    }
    this.#stop.signal.removeEventListener("abort", kill);
    kill();
    await closed;
  }
}
