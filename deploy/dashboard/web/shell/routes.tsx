// Chooses the page for a URL.

import type { VNode } from "preact";
import { OverviewPage } from "../pages/overview/page.tsx";
import { Link } from "../router.tsx";
import { Page } from "../ui/layout.tsx";
import { lazy } from "../ui/lazy.tsx";
import { Empty } from "../ui/states.tsx";

const DeployPage = lazy(async () => (await import("../pages/stacks/deploy-page.tsx")).DeployPage);
const NodesPage = lazy(async () => (await import("../pages/nodes/list-page.tsx")).NodesPage);
const NodePage = lazy(async () => (await import("../pages/nodes/node-page.tsx")).NodePage);
const NetworkPage = lazy(async () => (await import("../pages/resources/network.tsx")).NetworkPage);
const NetworksPage = lazy(async () => (await import("../pages/resources/networks.tsx")).NetworksPage);
const ConfigPage = lazy(async () => (await import("../pages/resources/config.tsx")).ConfigPage);
const SecretsPage = lazy(async () => (await import("../pages/resources/secrets.tsx")).SecretsPage);
const VolumesPage = lazy(async () => (await import("../pages/volumes/list-page.tsx")).VolumesPage);
const VolumePage = lazy(async () => (await import("../pages/volumes/volume-page.tsx")).VolumePage);
const RoutesPage = lazy(async () => (await import("../pages/routes/page.tsx")).RoutesPage);
const ServicePage = lazy(async () => (await import("../pages/services/pages.tsx")).ServicePage);
const ServicesPage = lazy(async () => (await import("../pages/services/pages.tsx")).ServicesPage);
const StackPage = lazy(async () => (await import("../pages/stacks/pages.tsx")).StackPage);
const StacksPage = lazy(async () => (await import("../pages/stacks/pages.tsx")).StacksPage);
const TaskPage = lazy(async () => (await import("../pages/task/page.tsx")).TaskPage);
const TimelinePage = lazy(async () => (await import("../pages/timeline/page.tsx")).TimelinePage);
const TrashPage = lazy(async () => (await import("../pages/trash/page.tsx")).TrashPage);
const AlertsPage = lazy(async () => (await import("../pages/alerts/page.tsx")).AlertsPage);
const ReadinessPage = lazy(async () => (await import("../pages/readiness/page.tsx")).ReadinessPage);
const AuditPage = lazy(async () => (await import("../pages/audit/page.tsx")).AuditPage);
const UsersPage = lazy(async () => (await import("../pages/users/list-page.tsx")).UsersPage);
const UserPage = lazy(async () => (await import("../pages/users/user-page.tsx")).UserPage);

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
      return isList ? <VolumesPage /> : <VolumePage key={ref} name={ref} />;
    case "secrets":
      return ref === "configs" ? <ConfigPage key={tab} name={tab} /> : <SecretsPage />;
    case "trash":
      return <TrashPage />;
    case "timeline":
      return <TimelinePage />;
    case "alerts":
      return <AlertsPage />;
    case "readiness":
      return <ReadinessPage />;
    case "audit":
      return <AuditPage />;
    case "users":
      return isList ? <UsersPage /> : <UserPage key={ref} name={ref} />;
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
