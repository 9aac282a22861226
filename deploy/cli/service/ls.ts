// `tsswarm service ls`.

import type { ServiceWithCounts } from "../../../proto/gen/control.ts";
import { portText, replicasText } from "../../client/describe/service/summary.ts";
import { normalizeService } from "../../../proto/model/objects.ts";
import { modeOf } from "../../../proto/model/service/mode.ts";
import { shortImageName } from "../../../proto/model/image/service-image.ts";
import { effectivePorts } from "../../../proto/model/network/port.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import type { Context } from "../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { filtersOf } from "../options.ts";
import { SHORT_ID } from "../../client/describe/table.ts";

const COLUMNS: Columns = [
  ["ID", "ID"],
  ["NAME", "Name"],
  ["MODE", "Mode"],
  ["REPLICAS", "Replicas"],
  ["IMAGE", "Image"],
  ["PORTS", "Ports"],
];

export async function listServices(context: Context, options: ListOptions): Promise<void> {
  const control = await context.control();
  const { services } = await collectPages(
    control.listServices({ filters: filtersOf(options.filter) }, { signal: context.signal }),
  );
  printServices(context, services, options);
}

export function printServices(context: Context, services: readonly ServiceWithCounts[], options: ListOptions): void {
  const rows = services.map(serviceRow).filter((row) => row !== undefined);
  rows.sort((a, b) => ((a["Name"] ?? "") < (b["Name"] ?? "") ? -1 : 1));
  printList(context, { rows, columns: COLUMNS, id: "ID" }, options);
}

export function serviceRow({ service, ...counts }: ServiceWithCounts): Row | undefined {
  if (service === undefined) return undefined;
  const { id, spec } = normalizeService(service);
  return {
    ID: id.slice(0, SHORT_ID),
    Name: spec.name,
    Mode: modeOf(spec).replace("-", " "),
    Replicas: replicasText(spec, counts),
    Image: shortImageName(spec.task.container),
    Ports: effectivePorts(service).map(portText).join(","),
  };
}
