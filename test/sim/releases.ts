// In place of users.ts, with `--stacks`: somebody deploys one release of the shop after the other, half of them with one broken
// service. Each deploy that ends must have left the whole of its release, or the whole of the last good one.

import assert from "node:assert/strict";
import { deploymentOf } from "../../manager/control/stack/deployments.ts";
import type { ReadTx } from "../../manager/store/tx.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import type { Random } from "../../proto/base/random.ts";
import { DeploymentState, hasEnded } from "../../proto/model/service/stack.ts";
import { collectPages } from "../../proto/rpc/pages.ts";
import { stackMessages } from "../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../support/network-control.ts";
import { SHOP, assertRelease, shop } from "../support/shop.ts";
import type { Running } from "./machine.ts";

const NEWEST = { stack: "shop", requestId: "" };

export class Releases {
  /** How long things go wrong, and how long the last deploy may take after that. */
  static readonly FAULTS_MS = 150_000;
  static readonly END_MS = 400_000;
  readonly #random: Random;
  readonly #trace: (line: string) => void;
  readonly #broken = new Set<number>();
  #sent = 0;
  /** Number of the last deployment that was seen to end, and the last release that was deployed. */
  #judged = 0;
  #good = 0;

  constructor(random: Random, trace: (line: string) => void) {
    this.#random = random;
    this.#trace = trace;
  }

  /** Also while another is under way: that is refused. */
  async deploy({ leading }: Running): Promise<void> {
    if (leading === undefined) return;
    const random = this.#random;
    const release = (this.#sent += 1);
    const names = Object.keys(SHOP);
    const broken = names[random.int(0, names.length * 2)];
    if (broken !== undefined) this.#broken.add(release);
    const images = broken === undefined ? {} : { [broken]: random.float() < 0.8 ? "bad" : "stuck" };
    const messages = stackMessages(shop(release, images), { requestId: String(release), timeoutMs: 90_000 });
    try {
      await collectPages(leading.control.deployStack(messages, LOCAL));
    } catch (error) {
      if (!(error instanceof SwarmError) || error.code === "InvalidArgument") throw error;
    }
  }

  /** After each write of any manager. Throws for a stack that is not whole. */
  look(view: ReadTx): void {
    const deployment = deploymentOf(view, NEWEST);
    if (deployment === undefined || !hasEnded(deployment) || deployment.number <= this.#judged) return;
    const { number, reason, requestId, state } = deployment;
    this.#judged = number;
    this.#trace(`release ${requestId}: ${reason || "deployed"}`);
    assert.notEqual(state, DeploymentState.FAILED, reason);
    if (state === DeploymentState.COMPLETE) this.#good = Number(requestId);
    else if (!this.#broken.has(Number(requestId))) assert.match(reason, /^not done after/);
    assert.ok(!this.#broken.has(this.#good), "a broken release counts as deployed");
    assertRelease(view, this.#good);
  }

  isOver(view: ReadTx | undefined): boolean {
    return view !== undefined && (deploymentOf(view, NEWEST)?.number ?? 0) === this.#judged;
  }
}
