// The overview: the cluster's summary, what needs attention, the running operations, and the nodes with their tasks.

import "./overview.css";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { useClusterUsage } from "../../charts/usage-meters.tsx";
import { useView } from "../../connection/calls.ts";
import { Link } from "../../router.tsx";
import { readStored, writeStored } from "../../storage.ts";
import { Card, Page } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { AlertsLink } from "../alerts/link.tsx";
import { useNodeHealth, withHealth } from "../nodes/node-state.tsx";
import { Attention } from "./attention.tsx";
import { NextSteps } from "./next-steps.tsx";
import { NodeGrid } from "./node-grid.tsx";
import { Operations } from "./operations.tsx";
import { Summary } from "./summary.tsx";

const STEPS_KEY = "tsswarm.next-steps";

export function OverviewPage(): VNode {
  const view = useView("overview", {});
  const health = useNodeHealth();
  const usage = useClusterUsage();
  const [hasSteps, setHasSteps] = useState(() => readStored(STEPS_KEY) === undefined);
  const hideSteps = (): void => {
    writeStored(STEPS_KEY, "hidden");
    setHasSteps(false);
  };
  const steps = hasSteps && <NextSteps onHide={hideSteps} />;
  return (
    <Page title="Overview" status={<AlertsLink />}>
      <Loaded view={view}>
        {(overview) => {
          const nodes = overview.nodes.map((node) => withHealth(node, health));
          return (
            <>
              <Summary overview={overview} nodes={nodes} health={health} usage={usage} />
              <Attention overview={overview} health={health} />
              <Operations />
              {overview.services.total === 0 && steps}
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
              {overview.services.total > 0 && steps}
            </>
          );
        }}
      </Loaded>
    </Page>
  );
}
