// The columns for HTTP traffic, which appear only for services with routes.

import type { Traffic } from "../../../proto/gen/figures.ts";
import { trafficSummary } from "../../../proto/model/monitoring/traffic.ts";
import { latencyText } from "../../../proto/model/routes/latency.ts";
import type { Columns, Row } from "../format/list.ts";
import { percent } from "../format/percent.ts";
import type { StatsEntry } from "../../client/queries/stats.ts";

export const TRAFFIC_COLUMNS: Columns = [
  ["REQ/s", "Requests"],
  ["ERRORS", "ErrorPerc"],
  ["P50", "LatencyP50"],
  ["P95", "LatencyP95"],
];

const NONE = "--";

/** A template that names one of the fields works even if no service has routes. */
export function showsTraffic(services: readonly StatsEntry[], format = ""): boolean {
  return (
    services.some(({ usage }) => usage.traffic !== undefined) ||
    TRAFFIC_COLUMNS.some(([, field]) => format.includes(`.${field}`))
  );
}

export function trafficRow(traffic: Traffic | undefined): Row {
  const { errorShare, p50Ms, p95Ms, requests } = traffic === undefined ? {} : trafficSummary(traffic);
  return {
    ErrorPerc: errorShare === undefined ? NONE : percent(errorShare),
    LatencyP50: p50Ms === undefined ? NONE : latencyText(p50Ms),
    LatencyP95: p95Ms === undefined ? NONE : latencyText(p95Ms),
    Requests: requests === undefined ? NONE : String(Number(requests.toFixed(2))),
  };
}
