// The overview's first row: the quorum, the numbers of nodes, services and tasks, and the cluster's usage.

import type { VNode } from "preact";
import { plural } from "../../../../../proto/base/text.ts";
import type { Status } from "../../../api/common.ts";
import type { NodeRow, Quorum } from "../../../api/nodes.ts";
import type { Overview } from "../../../api/overview.ts";
import type { ClusterUsage } from "../../../api/usage.ts";
import { countText } from "../../charts/format.ts";
import { UsageMeters } from "../../charts/usage-meters.tsx";
import { Link } from "../../router.tsx";
import { Icon } from "../../ui/icon.tsx";
import type { Health } from "../nodes/node-state.tsx";

export interface SummaryProps {
  readonly overview: Overview;
  readonly nodes: readonly NodeRow[];
  readonly health: Health;
  readonly usage: ClusterUsage | undefined;
}

export function Summary({ health, nodes, overview: { services, tasks }, usage }: SummaryProps): VNode {
  const ready = nodes.filter(({ status }) => status.tone === "ok").length;
  const measured = Object.keys(usage?.nodes ?? {}).length;
  return (
    <section class="card overview-summary" aria-label="Summary">
      {typeof health === "object" ? (
        <Figure
          title="Quorum"
          aside={health.quorum.leader === "" ? "no leader" : `leader ${health.quorum.leader}`}
          to="/nodes?role=manager"
          value={health.quorum.reachable}
          unit={`of ${countText(health.quorum.managers, "manager")}`}
          {...quorumStatus(health.quorum)}
        />
      ) : (
        <Figure
          title="Quorum"
          to="/nodes?role=manager"
          unit=""
          tone={health ? "warning" : "neutral"}
          label={health ? "The leader does not respond" : "Checking…"}
        />
      )}
      <Figure
        title="Nodes"
        to="/nodes"
        value={ready}
        unit={`of ${nodes.length} ready`}
        {...statusOf(nodes.length - ready, ["not ready", "All ready"])}
      />
      <Figure
        title="Services"
        to="/services"
        value={services.total}
        unit={services.jobs === 0 ? "" : `including ${countText(services.jobs, "job")}`}
        {...statusOf(services.troubled, [
          plural(services.troubled, "needs attention", "need attention"),
          "No problems",
        ])}
      />
      <Figure
        title="Tasks"
        to="/services"
        value={tasks.running}
        unit="running"
        {...statusOf(tasks.waiting, ["waiting", "None waiting"])}
        {...(tasks.waiting > 0 && { tone: "busy" })}
      />
      <div class="overview-usage">
        <UsageMeters usage={usage?.total} isLoading={usage === undefined} isDetailed />
        {measured > 0 && measured < nodes.length && (
          <p class="muted">
            Usage covers {measured} of {nodes.length} nodes. The others reported no stats.
          </p>
        )}
      </div>
    </section>
  );
}

function statusOf(count: number, [some, none]: readonly [string, string]): Status {
  return count === 0
    ? { tone: "ok", label: none }
    : { tone: "warning", label: `${count.toLocaleString("en")} ${some}` };
}

function quorumStatus({ managers, reachable, spare }: Quorum): Status {
  if (spare < 0) return { tone: "error", label: "No quorum" };
  if (spare === 0) return { tone: reachable < managers ? "error" : "neutral", label: "No manager may fail" };
  return reachable < managers
    ? { tone: "warning", label: `${spare} more may fail` }
    : { tone: "ok", label: `${spare} may fail` };
}

interface FigureProps extends Status {
  readonly title: string;
  readonly aside?: string;
  readonly to: string;
  readonly value?: number;
  readonly unit: string;
}

function Figure({ aside, label, title, to, tone, unit, value }: FigureProps): VNode {
  return (
    <Link to={to} class="overview-figure">
      <span class="overview-title">
        {title} {aside !== undefined && <span>· {aside}</span>}
      </span>
      <span class="muted">
        <strong>{value?.toLocaleString("en") ?? "–"}</strong> {unit}
      </span>
      <span class={`overview-note tone-${tone}`}>
        <Icon name={tone} />
        {label}
      </span>
    </Link>
  );
}
