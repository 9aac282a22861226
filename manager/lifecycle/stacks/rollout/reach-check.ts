// Keeps a deployment open after all its services run, until clients can reach them, so that it can still be rolled back
// if they cannot. The CLI and other API clients rely on this verdict, and wait afterwards only for ACME.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { compose, quoted } from "../../../../proto/model/note.ts";
import { CONFIRM_MS } from "../../../../proto/model/routes/obstacles.ts";
import { Action, type NormalizedStep, StepState, stepTitle } from "../../../../proto/model/service/stack.ts";
import { failedDeployment } from "../deployments.ts";
import { type NodeReports, type Obstacle, obstacleFinder } from "../unreachable.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import { failRollout, removePortHolders } from "./port-holders.ts";
import type { Turn } from "./turn.ts";
import { failedForEarlierTrouble } from "./unchanged.ts";

/**
 * How long to wait for reports after a write. Nodes learn of a change only after its commit, so until they have had
 * time to report, all seems well.
 */
const REPORT_MS = 1_000;
/** How long a failure must last to count. A report may be from before the change, until the node tries again. */
const FAILURE_MS = 15_000;

interface Found extends Obstacle {
  readonly step: NormalizedStep;
  /** The service had it before the deploy. */
  readonly isOld: boolean;
}

interface Wait {
  readonly reportedAtMs: UnixMs;
  /** When an obstacle was first found, by its limit. */
  readonly sinceMs: Map<number, UnixMs>;
}

export class ReachCheck {
  readonly #reports: NodeReports;
  /** By deployment ID. It is not stored, because a new leader must first get reports. */
  readonly #waits = new Map<string, Wait>();

  constructor(reports: NodeReports) {
    this.#reports = reports;
  }

  /** Call it when the deployment writes an object. */
  restart({ deployment, now }: Turn): Wait {
    const wait = { reportedAtMs: now + REPORT_MS, sinceMs: new Map<number, UnixMs>() };
    this.#waits.set(deployment.id, wait);
    return wait;
  }

  /** Fails the deployment if an obstacle lasts. */
  passes(turn: Turn): boolean {
    const { deployment, now, stalls } = turn;
    const steps = turn.steps();
    if (steps.every(({ reach }) => reach === undefined)) return true;
    const { reportedAtMs, sinceMs } = this.#waits.get(deployment.id) ?? this.restart(turn);
    if (now < reportedAtMs && steps.some(({ action }) => action !== Action.KEEP)) return false;
    const obstacles = this.#obstacles(turn, steps);
    if (obstacles.length === 0) return true;
    if (obstacles.some(mayBeTakenPort) && removePortHolders(turn, steps)) {
      this.restart(turn);
      return false;
    }
    const lasting = obstacles.filter(({ kind }) => {
      const limitMs = kind === "failure" ? FAILURE_MS : CONFIRM_MS;
      return now >= stalls.deadline({ fromMs: sinceMs.getOrInsert(limitMs, now), limitMs });
    });
    const cause = lasting.find(({ isOld }) => !isOld) ?? lasting[0];
    if (cause !== undefined) {
      const reason = compose(`${stepTitle(cause.step)} cannot be reached: `, quoted(cause.text));
      const failed = cause.isOld ? failedForEarlierTrouble(turn, reason) : failedDeployment(deployment, reason, now);
      failRollout(turn, failed);
    }
    return false;
  }

  forget(deploymentId: string): void {
    this.#waits.delete(deploymentId);
  }

  #obstacles({ now, tx }: Turn, steps: readonly NormalizedStep[]): readonly Found[] {
    const obstaclesOf = obstacleFinder(tx, this.#reports, now);
    return steps.flatMap((step) => {
      const { objectId, reach, state } = step;
      const service = liveService(tx, objectId);
      if (reach === undefined || service === undefined || state === StepState.SKIPPED) return [];
      return obstaclesOf(service)
        .map((each) => ({ ...each, step, isOld: reach.obstaclesBefore.includes(each.key) }))
        .filter(({ isOld }) => !(isOld && reach.ignoresThose));
    });
  }
}

export function mayBeTakenPort({ kind, source }: Obstacle): boolean {
  return kind === "failure" && (source === "port" || source === "routers");
}
