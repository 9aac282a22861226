// The page of one node: its state, capacity, tasks, volumes and usage.

import "./nodes.css";
import type { VNode } from "preact";
import { type NodeDetails, roleText } from "../../../api/nodes.ts";
import { NodeActions } from "../../actions/buttons.tsx";
import { UsageCharts } from "../../charts/usage-charts.tsx";
import { useView } from "../../connection/calls.ts";
import { usePastTime } from "../../router.tsx";
import { Page } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { Notice } from "../../ui/status.tsx";
import { Time } from "../../ui/time.tsx";
import { FailureCard } from "./failure-card.tsx";
import { CapacityCard, DetailsCard, TasksCard, VolumesCard } from "./node-cards.tsx";
import { NodeBadges, useNodeHealth, withHealth } from "./node-state.tsx";

export function NodePage({ id }: { readonly id: string }): VNode {
  const view = useView("node", { id });
  const health = useNodeHealth();
  const isPast = usePastTime() !== undefined;
  const node = view.value && withHealth(view.value, health);
  return (
    <Page
      title={node?.name ?? "Node"}
      parents={[{ label: "Nodes", to: "/nodes" }]}
      status={node && <NodeBadges node={node} />}
      actions={node && <NodeActions node={node.id} />}
    >
      <Loaded view={{ ...view, value: node }}>
        {(value) => (
          <>
            <Problems node={value} />
            <div class="columns">
              <DetailsCard node={value} role={roleText(value, health)} />
              <div class="rows">
                <CapacityCard node={value} />
                {!isPast && <VolumesCard id={value.id} />}
              </div>
            </div>
            <TasksCard node={value} />
            {!isPast && <FailureCard key={value.id} id={value.id} />}
            <h2>Usage</h2>
            <UsageCharts node={value.id} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Problems({ node }: { readonly node: NodeDetails }): VNode {
  const { downAtMs, isDiskNearlyFull, reason, status } = node;
  return (
    <>
      {reason !== "" && (
        <Notice tone={status.tone} title={`State: ${status.label.toLowerCase()}`}>
          {reason}
          {downAtMs > 0 && (
            <>
              {" "}
              (<Time atMs={downAtMs} />)
            </>
          )}
        </Notice>
      )}
      {isDiskNearlyFull && (
        <Notice tone="warning" title="The disk is nearly full">
          On this node, run <code>tsswarm system df</code> to see usage and <code>tsswarm system prune</code> to free
          space.
        </Notice>
      )}
    </>
  );
}
