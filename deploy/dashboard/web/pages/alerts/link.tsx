// The overview's link to the alerts, with their number.

import type { VNode } from "preact";
import { countText } from "../../charts/format.ts";
import { useView } from "../../connection/calls.ts";
import { Link, usePastTime } from "../../router.tsx";
import { Badge } from "../../ui/status.tsx";

export function AlertsLink(): VNode | null {
  const total = useView("alerts", {}, { isLive: true }).value?.total ?? 0;
  if (usePastTime() !== undefined || total === 0) return null;
  return (
    <Link to="/alerts">
      <Badge tone="warning" label={countText(total, "alert")} />
    </Link>
  );
}
