// `tsswarm service ls --outdated`. Only outdated images go to standard output, so that scripts can act on it.

import { ImageStatus_State } from "../../../proto/gen/alerts.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { SHORT_ID } from "../../client/describe/table.ts";
import { type Context, inform } from "../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { filtersOf } from "../options.ts";
import { serviceRow } from "./ls.ts";

const COLUMNS: Columns = [
  ["ID", "ID"],
  ["NAME", "Name"],
  ["IMAGE", "Image"],
  ["PINNED", "Pinned", (row) => shortDigest(row["Pinned"])],
  ["LATEST", "Latest", (row) => shortDigest(row["Latest"])],
];

export async function listOutdated(context: Context, options: ListOptions): Promise<void> {
  const control = await context.control();
  const [request, call] = [{ filters: filtersOf(options.filter) }, { signal: context.signal }];
  const { images } = await collectPages(control.checkImages(request, call));
  const { services } = await collectPages(control.listServices(request, call));
  const byId = new Map(services.map((each) => [each.service?.id, serviceRow(each)]));
  const rows = new Map<string, Row>();
  for (const { image, latestDigest, pinnedDigest, reason, serviceId, state } of images) {
    const row = byId.get(serviceId);
    if (row === undefined || state === ImageStatus_State.CURRENT) continue;
    const subject = `${image} of service ${String(row["Name"])}`;
    if (state === ImageStatus_State.OUTDATED)
      rows.set(options.quiet === true ? serviceId : subject, {
        ...row,
        Image: image,
        Pinned: pinnedDigest,
        Latest: latestDigest,
      });
    else if (state === ImageStatus_State.SKIPPED) inform(context, `skipped ${subject}: ${reason}`);
    else {
      inform(context, `could not check ${subject}: ${reason}`);
      context.exit(1);
    }
  }
  printList(context, { rows: [...rows.values()], columns: COLUMNS, id: "ID" }, options);
}

function shortDigest(digest: Row[string] | undefined): string {
  return String(digest).replace(/^\w+:/, "").slice(0, SHORT_ID);
}
