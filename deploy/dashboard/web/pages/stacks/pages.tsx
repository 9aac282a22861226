// The list of stacks, and one stack's page.

import type { ComponentChildren, VNode } from "preact";
import { matches } from "../../../api/search.ts";
import type { Stack, StackRow } from "../../../api/stacks.ts";
import { useView } from "../../connection/calls.ts";
import { Logs } from "../../logs/logs.tsx";
import { Link, pathOf, usePastTime, useQuery } from "../../router.tsx";
import { Search } from "../../ui/filters.tsx";
import { Icon } from "../../ui/icon.tsx";
import { Card, Page, Properties, Tabs } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { ServiceTable } from "../services/service-table.tsx";
import { Deployment, DeploymentLine } from "./deployment.tsx";

const SERVICES_MAX = 20;
const COLUMNS: readonly Column<StackRow>[] = [
  { title: "Stack", cell: ({ name }) => <Link to={pathOf("stacks", name)}>{name}</Link> },
  { title: "Health", cell: ({ status }) => <Badge {...status} /> },
  { title: "Services", class: "wide", cell: (row) => <ServiceLinks {...row} /> },
  { title: "Deployment", cell: ({ deployment }) => deployment && <DeploymentLine {...deployment} /> },
];

export function StacksPage(): VNode {
  const view = useView("stacks", {});
  const [search] = useQuery("q");
  const isPast = usePastTime() !== undefined;
  const deploy = (
    <Link class="button primary" to="/deploy">
      <Icon name="plus" />
      Deploy a stack
    </Link>
  );
  return (
    <Page title="Stacks" actions={!isPast && deploy}>
      <div class="toolbar">
        <Search label="Search stack or service" />
      </div>
      <Loaded view={view}>
        {(rows) => (
          <Card isFlush>
            <Table
              label="Stacks"
              columns={isPast ? COLUMNS.slice(0, -1) : COLUMNS}
              rows={rows.filter((row) => matches(search, [row.name, ...row.services.map(({ name }) => name)]))}
              keyOf={({ name }) => name}
              empty={
                rows.length === 0 ? (
                  <Empty icon="stack" title="No stacks" command="tsswarm stack deploy -c compose.yaml shop">
                    A stack is a set of services that are deployed together from a Compose file.
                  </Empty>
                ) : (
                  <Empty icon="search" title="No stack matches">
                    <Link to="/stacks">Clear the search</Link>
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

function ServiceLinks({ services }: StackRow): VNode {
  return (
    <div class="stack-links">
      {services.slice(0, SERVICES_MAX).map(({ name, status }) => (
        <Link
          key={name}
          class={`stack-service tone-${status.tone}`}
          to={pathOf("services", name)}
          title={status.label}
          aria-label={`${name}: ${status.label}`}
        >
          <Icon name={status.tone} />
          {name}
        </Link>
      ))}
      {services.length > SERVICES_MAX && <span class="muted">and {services.length - SERVICES_MAX} more</span>}
    </div>
  );
}

export function StackPage({ name, tab }: { readonly name: string; readonly tab: string }): VNode {
  const view = useView("stack", { stack: name });
  const isPast = usePastTime() !== undefined;
  const [main, logs] = [pathOf("stacks", name), pathOf("stacks", name, "logs")];
  const deploy = (
    <Link class="button" to={`/deploy?stack=${encodeURIComponent(name)}`}>
      Deploy this stack
    </Link>
  );
  return (
    <Page
      title={name}
      parents={[{ label: "Stacks", to: "/stacks" }]}
      status={view.value && <Badge {...view.value.status} />}
      actions={!isPast && deploy}
    >
      <Loaded view={view}>
        {(stack) =>
          stack === null ? (
            <Card>
              <Empty
                icon="stack"
                title={isPast ? `There was no stack ${name} at this time` : `There is no stack ${name}`}
              >
                No service has this stack's label. See <Link to="/stacks">all stacks</Link>.
              </Empty>
            </Card>
          ) : (
            <>
              <Tabs
                current={tab === "logs" ? logs : main}
                tabs={[
                  { label: "Services", to: main },
                  { label: "Logs", to: logs },
                ]}
              />
              {tab === "logs" && stack.services.length > 0 ? (
                <Logs services={stack.services.map((service) => service.name)} />
              ) : (
                <Members {...stack} />
              )}
            </>
          )
        }
      </Loaded>
    </Page>
  );
}

function Members({ configs, deployment, name, networks, secrets, services, volumes }: Stack): VNode {
  const search = (page: string) => (text: string) => `/${page}?q=${encodeURIComponent(text)}`;
  const items = [
    ["Networks", links(networks, (each) => pathOf("networks", each))],
    // A template names several volumes, which share the text before it.
    ["Volumes", links(volumes, (each) => search("volumes")(each.replace(/\{\{.*/s, "")))],
    ["Secrets", links(secrets, search("secrets"))],
    ["Configs", links(configs, search("secrets"))],
  ] as const;
  const steps = deployment && <Deployment stack={name} deployment={deployment} />;
  const isUrgent = deployment?.status.tone !== "ok";
  return (
    <>
      {isUrgent && steps}
      <Card isFlush>
        <ServiceTable rows={services} empty={<Empty icon="service" title="The stack has no services" />} />
      </Card>
      {items.some(([, value]) => value !== undefined) && (
        <Card title="Resources">
          <Properties items={items} />
        </Card>
      )}
      {!isUrgent && steps}
    </>
  );
}

function links(names: readonly string[], pathTo: (name: string) => string): ComponentChildren {
  if (names.length === 0) return undefined;
  return (
    <div class="stack-links">
      {names.map((name) => (
        <Link key={name} to={pathTo(name)}>
          {name}
        </Link>
      ))}
    </div>
  );
}
