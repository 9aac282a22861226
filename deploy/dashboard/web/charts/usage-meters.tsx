// The CPU, memory and disk usage of nodes as bars.

import "./charts.css";
import type { VNode } from "preact";
import type { ClusterUsage, NodeUsage, Share } from "../../api/usage.ts";
import { useView } from "../connection/calls.ts";
import { usePastTime } from "../router.tsx";
import { Meter } from "../ui/status.tsx";
import { bytesText, numberText } from "./format.ts";

const HIGH_SHARE = 0.9;

export interface Resource {
  readonly name: string;
  readonly field: keyof NodeUsage;
  readonly text: (share: Share) => string;
}

const bytesOf = ([used, total]: Share): string => `${bytesText(used)} of ${bytesText(total)}`;

export const RESOURCES: readonly Resource[] = [
  {
    name: "CPU",
    field: "cpus",
    text: ([used, total]) => `${numberText(Number(used.toFixed(2)))} of ${numberText(total)} CPUs`,
  },
  { name: "Memory", field: "memoryBytes", text: bytesOf },
  { name: "Disk", field: "diskBytes", text: bytesOf },
];

/** The time in the URL as the parameter of a usage view. */
export function useUsageTime(): string {
  const atMs = usePastTime();
  return atMs === undefined ? "" : new Date(atMs).toISOString();
}

/** Undefined while it loads. After an error, every node's usage is unknown. */
export function useClusterUsage(): ClusterUsage | undefined {
  const { error, value } = useView("clusterUsage", { at: useUsageTime() }, { isLive: true });
  return error === undefined ? value : { nodes: {} };
}

export interface UsageMeterProps {
  readonly resource: Resource;
  readonly usage: NodeUsage | undefined;
  readonly isLoading: boolean;
  /** Also shows the amounts, which are otherwise a tooltip. */
  readonly isDetailed?: boolean;
}

export function UsageMeter({ isDetailed = false, isLoading, resource, usage }: UsageMeterProps): VNode {
  const [used, total] = usage?.[resource.field] ?? [0, 0];
  const amounts = total === 0 ? undefined : resource.text([used, total]);
  return (
    <div class="usage-meter" title={amounts}>
      <span class="usage-name">{resource.name}</span>
      {total === 0 ? (
        <>
          <span class="muted">{isLoading ? "…" : "unknown"}</span>
          <div class="meter" />
        </>
      ) : (
        <>
          <strong>{Math.round((used / total) * 100)}%</strong>
          <Meter label={resource.name} share={used / total} tone={used / total < HIGH_SHARE ? "busy" : "warning"} />
        </>
      )}
      {isDetailed && <span class="usage-amounts">{amounts}</span>}
    </div>
  );
}

export function UsageMeters(props: Omit<UsageMeterProps, "resource">): VNode {
  return (
    <div class={props.isDetailed === true ? "usage-meters usage-detailed" : "usage-meters"}>
      {RESOURCES.map((resource) => (
        <UsageMeter key={resource.name} resource={resource} {...props} />
      ))}
    </div>
  );
}
