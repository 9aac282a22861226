// The list of services, and the frame of one service's page.

import "./services.css";
import type { VNode } from "preact";
import type { Tone } from "../../../api/common.ts";
import { matches } from "../../../api/search.ts";
import type { ServiceRow, ServiceSummary } from "../../../api/services.ts";
import { ServiceActions } from "../../actions/buttons.tsx";
import { TASKS_CHART, TRAFFIC_CHARTS } from "../../charts/series.ts";
import { UsageCharts } from "../../charts/usage-charts.tsx";
import { useView } from "../../connection/calls.ts";
import { Logs } from "../../logs/logs.tsx";
import { Link, pathOf, usePastTime, useQuery } from "../../router.tsx";
import { Filter, Search } from "../../ui/filters.tsx";
import { Card, Page, Tabs } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { ServiceRoutes } from "../routes/page.tsx";
import { ShellTab } from "../task/terminal/tab.tsx";
import { Revisions } from "./revisions.tsx";
import { Scaling } from "./scaling.tsx";
import { ServiceTable } from "./service-table.tsx";
import { Settings } from "./settings.tsx";
import { Summary } from "./summary.tsx";
import { Tasks } from "./tasks.tsx";

const PARENTS = [{ label: "Services", to: "/services" }];
const TABS = [
  ["", "Tasks"],
  ["logs", "Logs"],
  ["charts", "Charts"],
  ["routes", "Routes"],
  ["scaling", "Scaling"],
  ["revisions", "Revisions"],
  ["shell", "Shell"],
  ["settings", "Settings"],
] as const;
const MODES = [
  ["", "All modes"],
  ["replicated", "Replicated"],
  ["global", "Global"],
  ["job", "Jobs"],
] as const;
const STATES = [
  ["", "All states"],
  ["attention", "Needs attention"],
  ["progress", "In progress"],
  ["healthy", "Healthy"],
  ["idle", "Idle"],
] as const;
const STATE_OF: Readonly<Record<Tone, string>> = {
  error: "attention",
  warning: "attention",
  busy: "progress",
  ok: "healthy",
  neutral: "idle",
};

export function ServicesPage(): VNode {
  const view = useView("services", {});
  const [[search], [stack], [mode], [state]] = [useQuery("q"), useQuery("stack"), useQuery("mode"), useQuery("state")];
  const isListed = (row: ServiceRow): boolean =>
    matches(search, [row.name, row.image, ...row.sites, ...row.labels]) &&
    ["", row.stack].includes(stack) &&
    ["", row.job === undefined ? row.mode : "job"].includes(mode) &&
    ["", STATE_OF[row.status.tone]].includes(state);
  const stacks = [...new Set(view.value?.map((row) => row.stack))].filter((name) => name !== "").sort();
  return (
    <Page title="Services">
      <div class="toolbar">
        <Search label="Search name, host, image or label" />
        <Filter
          name="stack"
          label="Stack"
          options={[["", "All stacks"], ...stacks.map((name) => [name, name] as const)]}
        />
        <Filter name="mode" label="Mode" options={MODES} />
        <Filter name="state" label="State" options={STATES} />
      </div>
      <Loaded view={view}>
        {(rows) => (
          <Card isFlush>
            <ServiceTable
              rows={rows.filter(isListed)}
              empty={
                rows.length === 0 ? (
                  <Empty
                    icon="service"
                    title="No services"
                    command="tsswarm service create --name web -p 8080:80 nginx"
                  >
                    <Link to="/deploy">Deploy a stack</Link>, or create a service with the CLI.
                  </Empty>
                ) : (
                  <Empty icon="search" title="No service matches">
                    <Link to="/services">Clear the search and filters</Link>
                  </Empty>
                )
              }
            />
          </Card>
        )}
      </Loaded>
    </Page>
  );
}

export function ServicePage({ name, tab }: { readonly name: string; readonly tab: string }): VNode {
  const view = useView("service", { service: name });
  const found = view.value ?? undefined;
  const pathTo = (each: string): string => (each === "" ? pathOf("services", name) : pathOf("services", name, each));
  const current = TABS.some(([each]) => each === tab) ? tab : "";
  const applies: Readonly<Record<string, boolean | undefined>> = {
    routes: found?.hasRoutes,
    scaling: found?.autoscales,
  };
  const tabs = TABS.filter(([each]) => each === current || applies[each] !== false);
  return (
    <Page
      title={found?.name ?? name}
      parents={PARENTS}
      status={found && <Badge {...found.status} />}
      actions={found && <ServiceActions service={found.name} />}
    >
      <Loaded view={view}>
        {(service) =>
          service === null ? (
            <Missing name={name} />
          ) : (
            <>
              <Summary service={service} />
              <Tabs current={pathTo(current)} tabs={tabs.map(([each, label]) => ({ label, to: pathTo(each) }))} />
              <Tab key={service.id} service={service} tab={current} />
            </>
          )
        }
      </Loaded>
    </Page>
  );
}

function Tab({ service, tab }: { readonly service: ServiceSummary; readonly tab: string }): VNode {
  switch (tab) {
    case "logs":
      return <Logs stack={service.stack} services={[service.name]} />;
    case "charts":
      return (
        <UsageCharts
          service={service.name}
          extra={[...(service.hasRoutes ? TRAFFIC_CHARTS : []), ...(service.autoscales ? [TASKS_CHART] : [])]}
        />
      );
    case "routes":
      return <ServiceRoutes service={service.name} />;
    case "scaling":
      return <Scaling service={service.name} stack={service.stack} />;
    case "revisions":
      return <Revisions service={service} />;
    case "shell":
      return <ShellTab service={service.name} stack={service.stack} />;
    case "settings":
      return <Settings service={service.id} />;
    default:
      return <Tasks service={service} />;
  }
}

function Missing({ name }: { readonly name: string }): VNode {
  const isPast = usePastTime() !== undefined;
  return (
    <Card>
      <Empty
        icon="service"
        title={isPast ? `There was no service ${name} at this time` : `There is no service ${name}`}
      >
        See <Link to="/services">all services</Link>, or find out in the{" "}
        <Link to={`/timeline?q=${encodeURIComponent(name)}`}>timeline</Link> whether it was removed.
      </Empty>
    </Card>
  );
}
