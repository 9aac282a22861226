// Runs the daily image check on the leader. Its time and result are stored, so a new leader neither repeats the check
// nor loses its alerts.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { ImageCheck, type ImageStatus, ImageStatus_State } from "../../../proto/gen/alerts.ts";
import { newId } from "../../../proto/model/ids.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { matchingServices } from "../../lifecycle/services/services.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import { type CompareDeps, compareImages } from "./compare.ts";

export interface DailyCheckDeps extends CompareDeps {
  readonly random: Random;
  readonly logger: Logger;
}

const { CURRENT, OUTDATED, UNKNOWN } = ImageStatus_State;
const EVERY_MS = 86_400_000;
/** The delay before a check that a leader change interrupted is repeated. */
const INTERRUPTED_MS = 3_600_000;
const RETRY_MS = 10_000;
/** Keeps the result within one transaction. */
const STORED_MAX = 500;

export function checkImagesDaily(deps: DailyCheckDeps, signal: AbortSignal): Promise<void> {
  const { clock, logger, store } = deps;
  const loop = new WorkerLoop(deps);
  const step = async (stop: AbortSignal): Promise<void> => {
    const [last] = store.view().imageChecks.all();
    const waitMs = (last?.dueAtMs ?? 0) - clock.now();
    try {
      if (store.view().clusters.all()[0]?.spec.imageCheck !== true) {
        if (last !== undefined)
          await store.update((tx) => tx.imageChecks.all().map(({ id }) => tx.imageChecks.remove(id)));
      }
      // A wait of two days or more means that the clock was set back, so the check runs at once.
      else if (waitMs > 0 && waitMs < 2 * EVERY_MS) loop.wakeWithin(waitMs);
      else await check(deps, last?.images ?? [], stop);
    } catch (error) {
      if (stop.aborted || !isSwarmError(error)) throw error;
      logger.warn("failed to store the image check; retrying", { error: error.message });
      loop.wakeWithin(RETRY_MS);
    }
  };
  return loop.run(signal, { kinds: ["cluster", "imageCheck"], step });
}

async function check(deps: DailyCheckDeps, before: readonly ImageStatus[], signal: AbortSignal): Promise<void> {
  await save(deps, before, INTERRUPTED_MS);
  // Those that a rate limit left out last time go first.
  const missed = new Set(before.filter(({ state }) => state === UNKNOWN).map(({ serviceId }) => serviceId));
  const services = matchingServices(deps.store.view(), []).toSorted(
    (a, b) => Number(missed.has(b.id)) - Number(missed.has(a.id)),
  );
  const keyOf = ({ image, pinnedDigest, serviceId }: ImageStatus): string => `${serviceId} ${image} ${pinnedDigest}`;
  const outdated = new Map(before.filter(({ state }) => state === OUTDATED).map((each) => [keyOf(each), each]));
  // A failed check does not resolve an alert. Its error is not stored, because it can name an account.
  const images = (await compareImages(deps, { services }, signal)).map((each) =>
    each.state === CURRENT || each.state === OUTDATED ? each : (outdated.get(keyOf(each)) ?? { ...each, reason: "" }),
  );
  const notable = [OUTDATED, UNKNOWN].flatMap((state) => images.filter((each) => each.state === state));
  await save(deps, notable.slice(0, STORED_MAX), EVERY_MS);
}

function save(
  { clock, random, store }: DailyCheckDeps,
  images: readonly ImageStatus[],
  dueInMs: number,
): Promise<void> {
  return store.update((tx) => {
    const [stored] = tx.imageChecks.all();
    const next = {
      ...(stored ?? withMeta(ImageCheck.create({ id: newId(random) }))),
      images,
      dueAtMs: Math.floor(clock.now()) + dueInMs,
    };
    tx.imageChecks[stored === undefined ? "create" : "update"](next);
  });
}
