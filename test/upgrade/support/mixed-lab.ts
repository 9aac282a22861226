// A lab whose nodes run an earlier release or this one: made by the release, each daemon replaced as an operator does it.

import assert from "node:assert/strict";
import { nodeOf } from "../../../deploy/lab/lab.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { type Release, buildRelease } from "../../releases/build.ts";
import { type EarlierRelease, releasesNamed } from "../../releases/releases.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { type Ran, runProgram } from "../../cluster/support/program.ts";
import { type TestLab, openTestLab } from "../../cluster/support/test-lab.ts";

const UP_MS_MAX = 180_000;
/** A node is down after three: a busy machine may take longer than 15 s to start a daemon. */
const HEARTBEAT = "20s";
/** They ask a second and last time after 5 s: the daemon must have its containers in hand by then. */
const RESOLVER_MS = 4_000;
const HAND_OVERS_MAX = 5;

export interface MixedLabOptions {
  readonly name: string;
  /** Version or commit. Absent: the one that TSSWARM_UPGRADE_FROM names, else the newest. */
  readonly release?: string;
  readonly managers: number;
  readonly workers: number;
}

export interface Gap {
  readonly node: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** A command typed on a node; it must succeed. Answers what it printed. Can be handed on alone. */
export type Command = (node: string, ...words: readonly string[]) => Promise<string>;

export class MixedLab {
  readonly lab: TestLab;
  /** When containers of a node may have been without names. */
  readonly gaps: Gap[] = [];
  /** The release that made the lab. */
  readonly from: EarlierRelease;
  readonly #release: Release;

  private constructor(lab: TestLab, from: EarlierRelease, release: Release) {
    this.lab = lab;
    this.from = from;
    this.#release = release;
  }

  /** All of it made by the release's own command. `name` has at most 6 letters. */
  static async open(options: MixedLabOptions): Promise<MixedLab> {
    const { managers, name, workers } = options;
    const from = releasesNamed(options.release).at(-1);
    assert.ok(from !== undefined);
    const release = await buildRelease(from.commit);
    const up = async (lab: { readonly name: string }): Promise<void> => {
      const size = ["--managers", `${managers}`, "--workers", `${workers}`, "--dispatcher-heartbeat", HEARTBEAT];
      const words = [`${release.binDir}/tsswarm`, "lab", "up", "--name", lab.name, ...size];
      succeeded(words, await runProgram(words, { timeoutMs: UP_MS_MAX }));
    };
    return new MixedLab(await openTestLab({ name, managers, workers, up }), from, release);
  }

  get nodes(): readonly string[] {
    return this.lab.lab.nodes.map(({ name }) => name);
  }

  /** The release's own command, talking to the node's daemon, of whichever version that is. */
  readonly earlier: Command = async (node, ...words) =>
    succeeded(words, await this.lab.on(node, [`${this.#release.binDir}/tsswarm`, ...words]));

  /** This version's command. */
  readonly current: Command = async (node, ...words) => succeeded(words, await this.lab.tsswarm(node, words));

  /** Replaces the node's daemon of the release by one of this version. */
  upgrade(node: string): Promise<void> {
    return this.#swap(node, "current");
  }

  /** The other way round. */
  takeBack(node: string): Promise<void> {
    return this.#swap(node, "earlier");
  }

  /** From this version to this version. */
  restart(node: string): Promise<void> {
    return this.#swap(node, "current", { losesNames: false });
  }

  /** In a lab of two managers: makes this one the leader. A leader that is restarted hands over. */
  async lead(node: string): Promise<void> {
    const leader = async (): Promise<readonly string[]> => {
      const format = "{{.ManagerStatus}} {{.Hostname}} {{.EngineVersion}}";
      return /^Leader (\S+) (\S+)$/m.exec(await this.current(node, "node", "ls", "--format", format))?.slice(1) ?? [];
    };
    for (let tries = 0; tries < HAND_OVERS_MAX; tries += 1) {
      const [name = node, version] = await leader();
      if (name === node && version !== undefined) return;
      if (version !== undefined) await this.#swap(name, version === this.from.version ? "earlier" : "current");
    }
    assert.fail(`${node} does not become the leader`);
  }

  /** Stops the node's daemon as a person does, and starts one on what it left; settles when it answers. */
  async replace(node: string, by: "earlier" | "current"): Promise<void> {
    await this.lab.stop(node);
    if (by === "current") return this.lab.start(node);
    const start = [`${this.#release.binDir}/tsswarm`, "lab", "start", "--name", this.lab.lab.name, node];
    succeeded(start, await runProgram(start));
  }

  /** From 0.2.0 on, there is a gap in names only where a busy machine takes longer than resolvers wait. */
  async #swap(
    node: string,
    by: "earlier" | "current",
    { losesNames } = { losesNames: this.from.level < 2 },
  ): Promise<void> {
    const fromMs = systemClock.now();
    await this.replace(node, by);
    const isLong = systemClock.now() - fromMs > RESOLVER_MS;
    await this.#untilBack(node);
    if (losesNames || isLong) this.gaps.push({ node, fromMs, toMs: systemClock.now() });
  }

  /** The managers have heard of the node's new daemon, and a manager counts again. */
  async #untilBack(node: string): Promise<void> {
    const { role } = nodeOf(this.lab.lab, node);
    const wanted = this.lab.lab.nodes.filter((each) => each.role === "manager").length;
    this.lab.door = role === "manager" ? node : "m1";
    await this.lab.until((view) => {
      const found = view.node(node);
      return found?.status.state === NodeStatus_State.READY ? true : undefined;
    });
    await eventually(
      async () => {
        const ran = await this.lab.tsswarm(this.lab.door, [
          "node",
          "ls",
          "--format",
          "{{.Hostname}} {{.ManagerStatus}}",
        ]);
        const managers = ran.stdout.match(/ (Leader|Reachable)$/gm) ?? [];
        return ran.code === 0 && managers.length === wanted ? true : undefined;
      },
      () => `all managers count after ${node} came back`,
    );
  }
}

function succeeded(words: readonly string[], ran: Ran): string {
  assert.equal(ran.code, 0, `${words.join(" ")} failed: ${ran.stdout}${ran.stderr}`);
  return ran.stdout;
}
