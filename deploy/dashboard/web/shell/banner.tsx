// Says why the page is not following the cluster, how old its data is, and what to do.

import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { capitalize } from "../../../../proto/base/text.ts";
import type { ClusterStatus } from "../../api/status.ts";
import { useIsConnected, useView } from "../connection/calls.ts";
import { usePastTime } from "../router.tsx";
import { Notice } from "../ui/status.tsx";
import { timeText } from "../ui/time.tsx";

/** Connecting, and reconnecting after a short interruption, take less time than this. */
const QUIET_MS = 3_000;

const PROBLEMS: Partial<Record<ClusterStatus["state"], { readonly title: string; readonly advice: string }>> = {
  "no-quorum": {
    title: "The cluster has no quorum",
    advice: "Running tasks continue, but nothing can change until most managers are back.",
  },
  unreachable: {
    title: "The daemon is unreachable",
    advice: "Check that tsswarmd is running and that the dashboard's host can reach it.",
  },
  "not-manager": { title: "This node is not a manager", advice: "" },
};

export function ConnectionBanner(): VNode | null {
  const status = useView("status", {}, { isLive: true }).value;
  const lostAtMs = useLostAt(useIsConnected());
  const isPast = usePastTime() !== undefined;
  const dataAsOf = (atMs: number | undefined): string =>
    atMs === undefined || isPast ? "" : `Showing data as of ${timeText(atMs)}. `;
  if (lostAtMs !== undefined)
    return (
      <Notice tone="error" title="Disconnected from the dashboard">
        {dataAsOf(status && (status.state === "live" ? lostAtMs : status.asOfMs))}
        The page reconnects by itself. Check your network and that the dashboard is still running.
      </Notice>
    );
  const problem = status && PROBLEMS[status.state];
  if (status === undefined || problem === undefined) return null;
  const { asOfMs, isHistory = false, reason } = status;
  return (
    <Notice tone="error" title={problem.title}>
      {isHistory && !isPast ? "Showing the last state in this manager's history. " : dataAsOf(asOfMs)}
      {problem.advice} The page recovers by itself.
      <div class="muted">{capitalize(reason)}</div>
    </Notice>
  );
}

/** When the connection was lost, once it has been down for a while. */
function useLostAt(isConnected: boolean): number | undefined {
  const [lostAtMs, setLostAtMs] = useState<number>();
  useEffect(() => {
    setLostAtMs(undefined);
    if (isConnected) return undefined;
    const atMs = Date.now();
    const timer = setTimeout(() => setLostAtMs(atMs), QUIET_MS);
    return () => clearTimeout(timer);
  }, [isConnected]);
  return isConnected ? undefined : lostAtMs;
}
