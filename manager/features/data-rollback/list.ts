// Lists releases with the snapshots that their nodes still have. A release records only that its snapshots were taken,
// and a node deletes them when space runs short.

import { type ListReleasesRequest, type ListReleasesResponse, Release } from "../../../proto/gen/releases.ts";
import { snapshottedVolumes } from "../../../proto/model/service/release-data.ts";
import { paginate, yieldBetweenPages } from "../../../proto/rpc/pages.ts";
import { listReleases, releasesOf } from "../../lifecycle/stacks/releases/history.ts";
import { queryEach } from "../../mechanisms/calls/query-nodes.ts";
import { currentCopies } from "../../mechanisms/volumes/backups/source.ts";
import { type CopyHistory, historiesOf } from "../volume-backups/points/snapshots.ts";
import type { DataRollbackDeps } from "./plan.ts";

/** The list is needed most during an outage, so a silent node must not hold it up for long. */
const RESPONSE_TIMEOUT_MS = 3_000;

export async function* listReleasesWithData(
  deps: DataRollbackDeps,
  { stack, withSnapshots }: ListReleasesRequest,
  signal: AbortSignal,
): AsyncGenerator<ListReleasesResponse, void, undefined> {
  const { clock } = deps;
  const [view, now] = [deps.store.view(), clock.now()];
  const recorded = withSnapshots ? releasesOf(view, stack) : [];
  const homes = [...new Set(recorded.flatMap((each) => snapshottedVolumes(each, now)))].flatMap((name) =>
    currentCopies(view, name),
  );
  const listed = listReleases(view, stack);
  const answers = await Array.fromAsync(
    queryEach(homes, (home) => historiesOf(deps, { view, home, timeoutMs: RESPONSE_TIMEOUT_MS }, signal)),
  );
  const histories = Map.groupBy(answers.flat(), ({ copy }) => copy.name);
  const withData = (release: Release): Release => {
    const { snapshots } = recorded.find(({ number }) => number === release.number) ?? {};
    const taken = snapshottedVolumes({ snapshots }, now);
    const where = (test: (history: CopyHistory) => boolean): readonly string[] =>
      taken.filter((name) => histories.get(name)?.some(test));
    const reached = where((history) => history.snapshots.some(({ id }) => id === snapshots?.id));
    const unknown = where(({ problem }) => problem !== undefined).filter((name) => !reached.includes(name));
    return { ...release, snapshottedVolumes: reached, unreachableVolumes: unknown };
  };
  const pages = paginate(listed.map(withData), Release).map((releases) => ({ releases }));
  yield* yieldBetweenPages(pages, { clock, signal });
}
