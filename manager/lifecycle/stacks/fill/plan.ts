// Plans `--data-from`: which volumes are filled, from what, and which scrubs run on them. Nothing is stored.

import type { Clock } from "../../../../proto/base/clock.ts";
import { invalid, notFound, preconditionError } from "../../../../proto/base/errors.ts";
import { shortList } from "../../../../proto/base/text.ts";
import type { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import {
  SkippedVolume_Cause as Cause,
  DataFill,
  type DataRequest,
  DataFill_Phase as Phase,
} from "../../../../proto/gen/data-fills.ts";
import type { NodeNeeds } from "../../../../proto/gen/volumes.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { isNamedAnonymous } from "../../../../proto/model/volume/anonymous.ts";
import { checkName } from "../../../mechanisms/validation/names.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { Draft } from "../plan/draft.ts";
import { hasRemains } from "../project/record.ts";
import { type Pair, pairVolumes } from "./pairs.ts";
import { type Copying, placeCopies } from "./place.ts";
import { scrubbedWith, scrubsOf } from "./scrubs.ts";
import { type NewestBackup, chooseSource } from "./sources.ts";

/** The restores of all copies begin in one transaction. */
const COPIES_MAX = 25;
const SKIPPED_MAX = 100;
const NAMES_MAX = 5;

/** What confines a deployer. */
export interface FillLimits {
  readonly needs: NodeNeeds;
  /** The volumes that no scrub covers stay empty. */
  readonly requiresScrub: boolean;
  /** Throws PermissionDenied if `requiresScrub`. */
  readonly requireWaiver: () => void;
}

export interface FillDeps {
  readonly clock: Clock;
  /** Needed only for a deploy with `--data-from`. */
  readonly newestBackup?: NewestBackup;
  /** Absent for callers with full access. */
  readonly fillLimits?: FillLimits | undefined;
}

interface FillRequest extends DataRequest {
  /** The services of the files. */
  readonly specs: readonly NormalizedServiceSpec[];
  readonly signal: AbortSignal;
}

/** Call it once all steps are simulated. Throws a SwarmError that names the fix. */
export async function planFill(deps: FillDeps, draft: Draft, request: FillRequest): Promise<DataFill> {
  const { clock, fillLimits, newestBackup } = deps;
  const { real, stack: target } = draft;
  const { refreshes, signal, specs, stack } = request;
  checkName({ path: "--data-from", value: stack });
  if (draft.redeploy?.isRollback === true) throw invalid("a rollback cannot take --data-from");
  if (stack === target) throw invalid(`--data-from names stack ${stack} itself: name the stack to copy from`);
  if (!hasRemains(real, stack)) throw notFound(`--data-from: nothing found in stack: ${stack}`);
  const services = specs.flatMap(({ name }) => liveServiceNamed(draft.view, name) ?? []);
  const paired = pairVolumes(real, { source: stack, target, services });
  const skipped = [...paired.skipped];
  const skip = ({ name }: Pair, cause: Cause): void => void skipped.unshift({ name, cause });
  const all = scrubsOf(real, stack);
  const isAllowed = ({ from }: Pair): boolean =>
    fillLimits?.requiresScrub !== true || all.some(({ covered }) => covered.includes(from));
  if (paired.pairs.length > 0 && !paired.pairs.some(isAllowed)) fillLimits?.requireWaiver();
  checkCount(paired.pairs);
  const now = clock.now();
  const sourceOf = (volume: string, isAnonymous = false): ReturnType<typeof chooseSource> => {
    const onBackup = ({ sizeBytes }: ListedBackup): void => void draft.dataBytes.set(volume, sizeBytes);
    return chooseSource(real, { stack, volume, now, isAnonymous, newestBackup, onBackup }, signal);
  };
  const copies: Copying[] = [];
  for (const pair of paired.pairs) {
    if (pair.hasData && !refreshes) skip(pair, Cause.HAS_DATA);
    else if (!isAllowed(pair)) skip(pair, Cause.NOT_SCRUBBED);
    else {
      const isAnonymous = pair.uses.every(({ mount }) => isNamedAnonymous(mount));
      const source = await sourceOf(pair.from, isAnonymous);
      if (source === undefined) skip(pair, isAnonymous ? Cause.NO_BACKUP : Cause.NOT_IN_SOURCE);
      else copies.push({ ...pair, source });
    }
  }
  if (copies.length === 0 && !skipped.some(({ cause }) => cause === Cause.HAS_DATA))
    throw preconditionError(
      `no volume of stack ${target} can be filled from stack ${stack}: both need a volume with the same key that is not external, shared or on every node`,
    );
  checkDistinct(copies);
  const needed = scrubbedWith(
    all,
    copies.map(({ from }) => from),
  );
  const scrubs = all.filter(({ mounted }) => mounted.some((name) => needed.has(name)));
  for (const from of needed) {
    if (copies.some((copy) => copy.from === from)) continue;
    const source = await sourceOf(from);
    if (source === undefined) throw preconditionError(`a scrub mounts volume ${from}, which does not exist yet`);
    copies.push({
      source,
      from,
      name: `${target}_scrub.${draft.deploymentId}.${copies.length}`,
      uses: [],
      hasData: false,
    });
    checkCount(copies);
  }
  const volumes = placeCopies(draft, copies, { stack, scrubs, limits: fillLimits?.needs });
  const phase = volumes.length === 0 ? Phase.DONE : Phase.PLANNED;
  const byDeployer = fillLimits !== undefined;
  return { ...DataFill.create(), stack, byDeployer, phase, volumes, scrubs, skipped: skipped.slice(0, SKIPPED_MAX) };
}

function checkCount({ length }: readonly unknown[]): void {
  if (length > COPIES_MAX) throw invalid(`--data-from can copy at most ${COPIES_MAX} volumes`);
}

/** A scrub mounts only one copy of each volume, so a second would escape it. */
function checkDistinct(copies: readonly Copying[]): void {
  for (const [from, same] of Map.groupBy(copies, (copy) => copy.from)) {
    const names = shortList(
      same.map(({ name }) => name),
      NAMES_MAX,
    );
    if (same.length > 1) throw invalid(`volumes ${names} would each be filled from ${from}: mount only one of them`);
  }
}
