// The `--stacks` workload, which replaces users.ts. It deploys successive releases of the shop stack, half of them with
// one broken service, and rolls some back. Each finished deploy must leave either its complete release or the complete
// last good one, and a rollback must restore the good release before that.

import assert from "node:assert/strict";
import { DEPLOY_TIMEOUT_MS, deploymentOf } from "../../manager/lifecycle/stacks/deployments.ts";
import { getStackVersions } from "../../manager/lifecycle/stacks/releases/stored-files.ts";
import type { ClusterControl } from "../../manager/mechanisms/calls/cluster-control.ts";
import type { ReadTx } from "../../manager/persistence/store/tx.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import type { Random } from "../../proto/base/random.ts";
import { DeploymentState, hasEnded } from "../../proto/model/service/stack.ts";
import { collectPages } from "../../proto/rpc/pages.ts";
import { stackMessages } from "../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../support/clusters/network-control.ts";
import { exported } from "../support/clusters/release-cluster.ts";
import { assertReleasesWhole } from "../support/clusters/release-invariants.ts";
import { SHOP, assertRelease, shop } from "../support/fixtures/shop.ts";
import type { Running } from "./machine.ts";

const TIMEOUT_MS = 90_000;
const NEWEST = { stack: "shop", requestId: "" };

export class Releases {
  static readonly FAULTS_MS = 150_000;
  /** The time allowed for the last deploy after the faults: its own timeout, and then that of its rollback. */
  static readonly END_MS: number = TIMEOUT_MS + DEPLOY_TIMEOUT_MS;
  readonly #random: Random;
  readonly #trace: (line: string) => void;
  readonly #broken = new Set<number>();
  /** The releases that were deployed and not rolled back, oldest first. */
  readonly #line: number[] = [];
  /** By the number of a rollback's request, the release that it restores. */
  readonly #restores = new Map<number, number>();
  #sent = 0;
  /** The number of the last deployment seen to finish, and the last release deployed. */
  #judged = 0;
  #good = 0;

  constructor(random: Random, trace: (line: string) => void) {
    this.#random = random;
    this.#trace = trace;
  }

  /** May be called while another deploy is in progress, in which case it is rejected. */
  async deploy({ leading }: Running): Promise<void> {
    if (leading === undefined) return;
    const random = this.#random;
    const release = (this.#sent += 1);
    if (this.#line.length > 1 && random.float() < 0.4) return this.#rollBack(leading.control, release);
    const names = Object.keys(SHOP);
    const broken = names[random.int(0, names.length * 2)];
    if (broken !== undefined) this.#broken.add(release);
    const images = broken === undefined ? {} : { [broken]: random.float() < 0.8 ? "bad" : "stuck" };
    const messages = stackMessages(shop(release, images), {
      requestId: String(release),
      timeoutMs: TIMEOUT_MS,
      source: Buffer.from(String(release)),
    });
    try {
      await collectPages(leading.control.deployStack(messages, LOCAL));
    } catch (error) {
      if (!(error instanceof SwarmError) || error.code === "InvalidArgument") throw error;
    }
  }

  async #rollBack(control: ClusterControl, request: number): Promise<void> {
    try {
      const [stack, options] = await exported(control, { stack: "shop", rollbackTo: 0, withSecrets: true });
      this.#restores.set(request, Number(Buffer.from(options.source ?? []).toString()));
      const messages = stackMessages(stack, { ...options, requestId: String(request), timeoutMs: TIMEOUT_MS });
      await collectPages(control.deployStack(messages, LOCAL));
    } catch (error) {
      if (!(error instanceof SwarmError) || error.code === "InvalidArgument") throw error;
    }
  }

  /** Called after each write of any manager. Throws if a deploy left the stack incomplete. */
  look(view: ReadTx): void {
    const deployment = deploymentOf(view, NEWEST);
    if (deployment === undefined || !hasEnded(deployment) || deployment.number <= this.#judged) return;
    const { number, reason, requestId, state } = deployment;
    this.#judged = number;
    this.#trace(`release ${requestId}: ${reason || "deployed"}`);
    assert.notEqual(state, DeploymentState.FAILED, reason);
    assertReleasesWhole(view);
    const restored = this.#restores.get(Number(requestId));
    if (state === DeploymentState.COMPLETE) {
      if (restored === undefined) this.#line.push(Number(requestId));
      else this.#line.pop();
      this.#good = this.#line.at(-1) ?? 0;
      assert.equal(restored ?? this.#good, this.#good, "the target of a rollback");
      const jobs = view.tasks
        .all()
        .filter((task) => task.jobIteration > 0 && task.meta.createdAtMs > deployment.meta.createdAtMs);
      assert.ok(restored === undefined || jobs.length === 0, "a rollback ran a job");
    } else if (!this.#broken.has(Number(requestId))) assert.match(reason, /^not done after/);
    assert.ok(!this.#broken.has(this.#good), "a broken release counts as deployed");
    assertRelease(view, this.#good);
    const { differences, source } = getStackVersions(view, { stack: "shop", number: 0 });
    assert.deepEqual([Number(Buffer.from(source).toString()), differences], [this.#good, []], "the deployed file");
  }

  isOver(view: ReadTx | undefined): boolean {
    return view !== undefined && (deploymentOf(view, NEWEST)?.number ?? 0) === this.#judged;
  }
}
