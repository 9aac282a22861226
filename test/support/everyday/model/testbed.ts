// Connects the real CLI to the real control API of a modelled cluster. Time passes only while something waits for it.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { createControl } from "../../../../manager/control/create-control.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { type CommandSetup, runCommand } from "../../cli/run-command.ts";
import { clientOf } from "../../clusters/network-control.ts";
import { ManualClock, settled } from "../../time/manual-clock.ts";
import { type Directories, MOUNTS, VOLUME_IMAGE } from "../mounts.ts";
import type { Access, Testbed } from "../testbed.ts";
import { ModelCluster } from "./cluster.ts";
import { DIRS } from "./disk.ts";
import { leaderDefaults } from "../../clusters/leader-defaults.ts";

const TICK_MS = 1_000;
/** Longer than any delay of the leader in these sequences. */
const QUIET_MS = 30_000;
const COMMAND_MS_MAX = 3_600_000;
const ROUNDS_MAX = 2_000;

export class ModelTestbed implements Testbed {
  readonly name = "shop";
  readonly dirs: Directories = DIRS;
  readonly nodes: readonly string[];
  readonly projectDir: string;
  readonly #cluster: ModelCluster;
  readonly #clock: ManualClock;
  readonly #setup: CommandSetup;

  /** The seed selects the nodes' delays, and whether the CLI can look up an image's VOLUME. */
  constructor(projectDir: string, seed: number) {
    const cluster = new ModelCluster(seededRandom(seed));
    const clock = new ManualClock(cluster.fake.nowMs);
    const control = createControl({
      ...leaderDefaults(),
      store: cluster.fake.store,
      clock,
      random: seededRandom(seed),
      members: () => [],
      rotateTokens: (rootCa) => rootCa,
      streams: { connect: ({ nodeId }, { open }) => Readable.from([...cluster.answer(nodeId, open)]) },
    });
    this.projectDir = projectDir;
    this.nodes = cluster.fake.view.nodes.all().map(({ description }) => description.hostname);
    this.#cluster = cluster;
    this.#clock = clock;
    this.#setup = {
      env: { DOCKER_CONFIG: "/nonexistent", HOME: "/home/ann", PWD: projectDir },
      control: { ...clientOf(control), replicateFiles: () => Readable.from([{ found: true }]) },
      local: {
        resolveImage: ({ reference }) => {
          const paths = reference.startsWith(VOLUME_IMAGE) ? [MOUNTS["image's VOLUME"].target] : [];
          return Promise.resolve({ digest: "", platforms: [], warning: "", volumes: seed % 2 ? { paths } : undefined });
        },
        async *storeFiles(messages) {
          await Array.fromAsync(messages);
          yield { digest: `sha256:${"1".repeat(64)}` };
        },
      },
    };
  }

  async tsswarm(words: readonly string[]): Promise<{ readonly code: number; readonly output: string }> {
    const { fake } = this.#cluster;
    const endMs = fake.nowMs + COMMAND_MS_MAX;
    const clock = new ManualClock(fake.nowMs);
    const streams = { open: 0 };
    const control = countingStreams(this.#setup.control ?? {}, streams);
    const running = runCommand(words, { ...this.#setup, clock, control });
    for (let idleMs = 0; ;) {
      await settled(1);
      const isWaiting = clock.pending > 0 || streams.open > 0;
      // Otherwise the CLI is reading files or loading code, which must take no simulated time.
      const outcome = await Promise.race([running, isWaiting ? Promise.resolve() : sleep(1)]);
      if (outcome !== undefined) return { code: outcome.code, output: outcome.out + outcome.err };
      assert.ok(fake.nowMs < endMs, `tsswarm ${words.join(" ")} does not exit`);
      if (!isWaiting) continue;
      // Long timeouts pass in few steps.
      idleMs = (await this.#cluster.step()) ? 0 : Math.max(TICK_MS, 2 * idleMs);
      if (idleMs > 0) await Promise.all([this.#pass(idleMs), clock.advance(idleMs)]);
    }
  }

  async settle(): Promise<readonly Access[]> {
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      if (await this.#cluster.step()) continue;
      await this.#pass(QUIET_MS);
      if (!(await this.#cluster.step())) return this.#cluster.journal.splice(0);
    }
    return assert.fail("the cluster does not come to rest");
  }

  async bootWithoutDisks(): Promise<readonly Access[]> {
    this.#cluster.unmountDisks();
    const early = await this.settle();
    this.#cluster.mountDisks();
    return [...early, ...(await this.settle())];
  }

  specOf(service: string): Promise<NormalizedServiceSpec | undefined> {
    return Promise.resolve(this.#cluster.fake.view.services.all().find(({ spec }) => spec.name === service)?.spec);
  }

  async #pass(ms: number): Promise<void> {
    this.#cluster.fake.nowMs += ms;
    await this.#clock.advance(ms);
  }
}

/** Wraps a client's methods, to count the streams that it is reading. */
function countingStreams<Api extends object>(api: Api, streams: { open: number }): Api {
  async function* counted(stream: AsyncIterable<unknown>): AsyncGenerator {
    streams.open += 1;
    try {
      yield* stream;
    } finally {
      streams.open -= 1;
    }
  }
  const methods = Object.entries(api as Record<string, (...args: unknown[]) => object>).map(([name, method]) => [
    name,
    (...args: unknown[]) => {
      const answer = method(...args);
      return Symbol.asyncIterator in answer ? counted(answer as AsyncIterable<unknown>) : answer;
    },
  ]);
  return Object.fromEntries(methods) as Api;
}
