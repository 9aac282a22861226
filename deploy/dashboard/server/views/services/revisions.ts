// Lists a service's revisions and compares two of them, as `service history` and `service diff` do.

import { shortImageName } from "../../../../../proto/model/image/service-image.ts";
import { type NormalizedService, normalizeRevision } from "../../../../../proto/model/objects.ts";
import { specDifferences } from "../../../../../proto/model/service/spec-diff.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { withNetworkNames } from "../../../../client/queries/network-names.ts";
import type { ServiceRevisions } from "../../../api/services.ts";
import type { ViewContext } from "../../handlers.ts";

/** By default `to` is the newest revision, and `from` the one before `to`. */
export async function serviceRevisions(
  { control, signal, snapshot }: ViewContext,
  { id }: NormalizedService,
  range: { readonly from?: string; readonly to?: string; readonly last?: string },
): Promise<ServiceRevisions> {
  const stored = await collectPages(control.listRevisions({ ref: id }, { signal }));
  const last = numberOf(range.last) ?? Infinity;
  const revisions = stored.revisions.filter(({ number }) => number <= last).map(normalizeRevision);
  const to = numberOf(range.to) ?? revisions[0]?.number ?? 0;
  const from = numberOf(range.from) ?? revisions.find(({ number }) => number < to)?.number ?? to;
  const [before, after] = [from, to].map((selected) => {
    const spec = revisions.find(({ number }) => number === selected)?.spec;
    return spec && withNetworkNames(spec, (network) => snapshot.networks.get(network)?.spec.name);
  });
  return {
    revisions: revisions.map(({ action, author, meta, number, spec }) => ({
      number,
      atMs: meta.createdAtMs,
      author,
      action,
      image: shortImageName(spec.task.container),
    })),
    from,
    to,
    lines: before && after && specDifferences(before, after),
  };
}

function numberOf(text = ""): number | undefined {
  return /^\d{1,10}$/.test(text) ? Number(text) : undefined;
}
