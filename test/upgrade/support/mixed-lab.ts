// A lab whose nodes run an earlier release or this version. The earlier release creates it, and daemons are replaced as
// an operator would.

import assert from "node:assert/strict";
import { nodeOf } from "../../../deploy/lab/lab.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { OLDEST_LEVEL } from "../../../proto/model/levels.ts";
import { type Release, buildRelease } from "../../releases/build.ts";
import { type EarlierRelease, releasesNamed, RELEASES, UPGRADE_FROM } from "../../releases/releases.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { type Ran, runProgram } from "../../cluster/support/program.ts";
import { type TestLab, openTestLab } from "../../cluster/support/test-lab.ts";

const UP_MS_MAX = 180_000;
/** A node is marked down after three missed heartbeats, and a busy host may take over 15 s to start a daemon. */
const HEARTBEAT = "20s";
/** Resolvers retry once, after 5 s. The daemon must have adopted its containers by then. */
const RESOLVER_MS = 4_000;
/** At even odds, a node loses this many elections in about one run in a million. */
const ELECTIONS_MAX = 20;

export interface MixedLabOptions {
  readonly name: string;
  /** Starts from a release that may not run beside this one: that of TSSWARM_UPGRADE_FROM, or else the newest. */
  readonly isUnsupported?: boolean;
  readonly managers: number;
  readonly workers: number;
}

export interface Gap {
  readonly node: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Runs a CLI command that must succeed on a node, and returns its output. It can be passed around unbound. */
export type Command = (node: string, ...words: readonly string[]) => Promise<string>;

export class MixedLab {
  readonly lab: TestLab;
  /** The periods in which a node's containers may have had no DNS. */
  readonly gaps: Gap[] = [];
  /** The release that created the lab. */
  readonly from: EarlierRelease;
  readonly #release: Release;

  private constructor(lab: TestLab, from: EarlierRelease, release: Release) {
    this.lab = lab;
    this.from = from;
    this.#release = release;
  }

  /** Creates the lab with the earlier release's CLI. `name` has at most 6 letters. */
  static async open(options: MixedLabOptions): Promise<MixedLab> {
    const { isUnsupported = false, managers, name, workers } = options;
    const from = isUnsupported
      ? releasesNamed().findLast(({ level }) => level < OLDEST_LEVEL)
      : RELEASES.find(({ level }) => level === OLDEST_LEVEL);
    assert.ok(from !== undefined, `${UPGRADE_FROM} names no release for this test`);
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

  /** The earlier release's CLI, talking to whichever daemon version the node runs. */
  readonly earlier: Command = async (node, ...words) =>
    succeeded(words, await this.lab.on(node, [`${this.#release.binDir}/tsswarm`, ...words]));

  /** This version's CLI. */
  readonly current: Command = async (node, ...words) => succeeded(words, await this.lab.tsswarm(node, words));

  /** Upgrades the node's daemon to this version. */
  upgrade(node: string): Promise<void> {
    return this.#swap(node, "current");
  }

  /** Downgrades the node's daemon to the earlier release. */
  takeBack(node: string): Promise<void> {
    return this.#swap(node, "earlier");
  }

  /** Restarts a daemon of this version. */
  restart(node: string): Promise<void> {
    return this.#swap(node, "current");
  }

  /**
   * Restarts the leader of a two-manager lab until this node leads. A leadership transfer is not enough: the new leader
   * has no quorum during the restart and steps down, and either manager can win the next election.
   */
  async lead(node: string): Promise<void> {
    const leader = async (): Promise<readonly string[]> => {
      const format = "{{.ManagerStatus}} {{.Hostname}} {{.EngineVersion}}";
      return /^Leader (\S+) (\S+)$/m.exec(await this.current(node, "node", "ls", "--format", format))?.slice(1) ?? [];
    };
    for (let tries = 0; tries < ELECTIONS_MAX; tries += 1) {
      const [name = node, version] = await leader();
      if (name === node && version !== undefined) return;
      if (version !== undefined) await this.#swap(name, version === this.from.version ? "earlier" : "current");
    }
    assert.fail(`${node} does not become the leader`);
  }

  /** Stops the node's daemon gracefully, starts the chosen version on the same state, and waits until it responds. */
  async replace(node: string, by: "earlier" | "current"): Promise<void> {
    await this.lab.stop(node);
    await (by === "current" ? this.lab.start(node) : this.startEarlier(node));
  }

  async startEarlier(node: string): Promise<void> {
    const start = [`${this.#release.binDir}/tsswarm`, "lab", "start", "--name", this.lab.lab.name, node];
    succeeded(start, await runProgram(start));
  }

  /** DNS has a gap only if a busy host takes longer than resolvers wait. */
  async #swap(node: string, by: "earlier" | "current"): Promise<void> {
    const fromMs = systemClock.now();
    await this.replace(node, by);
    const isLong = systemClock.now() - fromMs > RESOLVER_MS;
    await this.#untilBack(node, by);
    if (isLong) this.gaps.push({ node, fromMs, toMs: systemClock.now() });
  }

  /** Waits until the managers have heard from the node's new daemon and, for a manager, until it is reachable again. */
  async #untilBack(node: string, by: "earlier" | "current"): Promise<void> {
    const { role } = nodeOf(this.lab.lab, node);
    const wanted = this.lab.lab.nodes.filter((each) => each.role === "manager").length;
    this.lab.entryNode = role === "manager" ? node : "m1";
    await this.lab.until((view) => {
      const found = view.node(node);
      // A node stays ready during a restart. Only its version shows that the new daemon has registered.
      const runs = found?.description.engineVersion === this.from.version ? "earlier" : "current";
      return found?.status.state === NodeStatus_State.READY && runs === by ? true : undefined;
    });
    await eventually(
      async () => {
        const ran = await this.lab.tsswarm(this.lab.entryNode, [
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
