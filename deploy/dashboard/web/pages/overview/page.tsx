// The overview: the cluster's summary, what needs attention, and the nodes with their tasks.

import "./overview.css";
import type { VNode } from "preact";
import { useClusterUsage } from "../../charts/usage-meters.tsx";
import { useView } from "../../connection/calls.ts";
import { Link } from "../../router.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { useNodeHealth, withHealth } from "../nodes/node-state.tsx";
import { Attention } from "./attention.tsx";
import { NodeGrid } from "./node-grid.tsx";
import { Summary } from "./summary.tsx";

export function OverviewPage(): VNode {
  const view = useView("overview", {});
  const health = useNodeHealth();
  const usage = useClusterUsage();
  return (
    <Page title="Overview">
      <Loaded view={view}>
        {(overview) => {
          const nodes = overview.nodes.map((node) => withHealth(node, health));
          return (
            <>
              <Summary overview={overview} nodes={nodes} health={health} usage={usage} />
              <Attention overview={overview} health={health} />
              {overview.services.total === 0 && (
                <Card isFlush>
                  <Empty
                    icon="service"
                    title="No services yet"
                    command="tsswarm service create --name web --publish 8080:80 nginx"
                  >
                    <Link to="/deploy">Deploy a stack file</Link>, or create a service with the CLI. Its tasks then
                    appear on the nodes below.
                  </Empty>
                </Card>
              )}
              <NodeGrid nodes={nodes} tiles={overview.tiles} health={health} usage={usage} />
            </>
          );
        }}
      </Loaded>
    </Page>
  );
}
