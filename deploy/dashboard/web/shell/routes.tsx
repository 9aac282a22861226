// Chooses the page for a URL.

import type { VNode } from "preact";
import { DeployPage } from "../actions/deploy-page.tsx";
import { NodesPage } from "../pages/nodes/list-page.tsx";
import { NodePage } from "../pages/nodes/node-page.tsx";
import { OverviewPage } from "../pages/overview/page.tsx";
import { NetworkPage } from "../pages/resources/network.tsx";
import { NetworksPage } from "../pages/resources/networks.tsx";
import { SecretsPage } from "../pages/resources/secrets.tsx";
import { VolumesPage } from "../pages/resources/volumes.tsx";
import { RoutesPage } from "../pages/routes/page.tsx";
import { ServicePage, ServicesPage } from "../pages/services/pages.tsx";
import { StackPage, StacksPage } from "../pages/stacks/pages.tsx";
import { TaskPage } from "../pages/task/page.tsx";
import { TimelinePage } from "../pages/timeline/page.tsx";
import { Link } from "../router.tsx";
import { Page } from "../ui/layout.tsx";
import { Empty } from "../ui/states.tsx";

export function pageAt(path: string): VNode {
  const [section = "", ref = "", tab = ""] = segmentsOf(path);
  const isList = ref === "";
  switch (section) {
    case "":
      return <OverviewPage />;
    case "stacks":
      return isList ? <StacksPage /> : <StackPage key={ref} name={ref} tab={tab} />;
    case "deploy":
      return <DeployPage />;
    case "services":
      return isList ? <ServicesPage /> : <ServicePage key={ref} name={ref} tab={tab} />;
    case "tasks":
      return <TaskPage key={ref} id={ref} tab={tab} />;
    case "routes":
      return <RoutesPage />;
    case "nodes":
      return isList ? <NodesPage /> : <NodePage key={ref} id={ref} />;
    case "networks":
      return isList ? <NetworksPage /> : <NetworkPage key={ref} name={ref} />;
    case "volumes":
      return <VolumesPage />;
    case "secrets":
      return <SecretsPage />;
    case "timeline":
      return <TimelinePage />;
    default:
      return (
        <Page title="Page not found">
          <Empty icon="search" title="There is no page at this address">
            <Link to="/">Go to the overview</Link>
          </Empty>
        </Page>
      );
  }
}

function segmentsOf(path: string): readonly string[] {
  try {
    return path.split("/").slice(1).map(decodeURIComponent);
  } catch {
    // A malformed escape names no page.
    return [path];
  }
}
