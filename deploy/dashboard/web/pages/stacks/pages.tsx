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
import { Badge, Notice } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time } from "../../ui/time.tsx";
import { useUrls } from "../routes/urls.tsx";
import { ServiceTable } from "../services/service-table.tsx";
import { DeployLink, StackButtons } from "./buttons.tsx";
import { Deployment, DeploymentLine } from "./deployment.tsx";
import { useDrafts } from "./drafts.ts";
import { FileTab } from "./file-tab.tsx";
import { ReleasesTab } from "./releases-tab.tsx";
import { VariablesTab } from "./variables-tab.tsx";

const SERVICES_MAX = 20;
/** History does not have what these show. */
const PRESENT_TABS = [
  { key: "releases", label: "Releases", Content: ReleasesTab },
  { key: "file", label: "File", Content: FileTab },
  { key: "variables", label: "Variables", Content: VariablesTab },
] as const;
const COLUMNS: readonly Column<StackRow>[] = [
  {
    title: "Stack",
    cell: ({ expiry, name }) => (
      <>
        <Link to={pathOf("stacks", name)}>{name}</Link>
        {expiry && (
          <div class="service-note">
            <Expiry {...expiry} />
          </div>
        )}
      </>
    ),
  },
  { title: "Health", cell: ({ status }) => <Badge {...status} /> },
  { title: "Services", class: "wide", cell: (row) => <ServiceLinks {...row} /> },
  { title: "Deployment", cell: ({ deployment }) => deployment && <DeploymentLine {...deployment} /> },
];

export function StacksPage(): VNode {
  const view = useView("stacks", {});
  const [search] = useQuery("q");
  const isPast = usePastTime() !== undefined;
  const urls = useUrls();
  const columns = COLUMNS.slice(0, isPast ? -1 : undefined);
  if (view.value?.some(({ services }) => sitesOf(services).length > 0) === true)
    columns.splice(2, 0, { title: "URL", cell: ({ services }) => urls(sitesOf(services)) });
  const isListed = ({ name, services }: StackRow): boolean =>
    matches(search, [name, ...services.map((each) => each.name), ...sitesOf(services)]);
  const deploy = (
    <DeployLink>
      <Icon name="plus" />
      Deploy a stack
    </DeployLink>
  );
  return (
    <Page title="Stacks" actions={!isPast && deploy}>
      <Drafts />
      <div class="toolbar">
        <Search label="Search stack, service or host" />
      </div>
      <Loaded view={view}>
        {(rows) => (
          <Card isFlush>
            <Table
              label="Stacks"
              columns={columns}
              rows={rows.filter(isListed)}
              keyOf={({ name }) => name}
              empty={
                rows.length === 0 ? (
                  <Empty icon="stack" title="No stacks" command="tsswarm stack deploy -c compose.yaml shop">
                    A stack is a set of services that are deployed together from a Compose file.
                  </Empty>
                ) : (
                  <Empty icon="search" title="No stack matches">
                    <Link to="/stacks">Show all stacks</Link>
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

function sitesOf(services: StackRow["services"]): readonly string[] {
  return [...new Set(services.flatMap(({ sites }) => sites))];
}

function Expiry({ atMs, status }: NonNullable<StackRow["expiry"]>): VNode {
  if (status === "scheduled")
    return (
      <>
        Expires <Time atMs={atMs} isFuture />
      </>
    );
  return <>{status === "paused" ? "Expiry paused" : "Expired"}</>;
}

function Drafts({ stack }: { readonly stack?: string }): VNode {
  const unsent = [...useDrafts()].filter(
    ([, draft]) => draft.isSent !== true && draft.stack === (stack ?? draft.stack),
  );
  return (
    <>
      {unsent.map(([path, draft]) => (
        <Notice key={path} tone="neutral">
          Your edits of {draft.stack || "a new stack"} are not deployed. <Link to={path}>Continue editing</Link>
        </Notice>
      ))}
    </>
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
  const present = isPast ? [] : PRESENT_TABS.map((each) => ({ ...each, to: pathOf("stacks", name, each.key) }));
  const chosen = present.find(({ key }) => key === tab);
  const urls = useUrls();
  const sites = sitesOf(view.value?.services ?? []);
  return (
    <Page
      title={name}
      parents={[{ label: "Stacks", to: "/stacks" }]}
      status={
        view.value && (
          <>
            <Badge {...view.value.status} />
            {urls(sites)}
          </>
        )
      }
      actions={!isPast && view.value && <StackButtons {...view.value} />}
    >
      <Drafts stack={name} />
      {view.value?.expiry && (
        <Notice tone="neutral">
          <Expiry {...view.value.expiry} />. An expired stack is removed with its volumes and images.
        </Notice>
      )}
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
                current={chosen?.to ?? (tab === "logs" ? logs : main)}
                tabs={[{ label: "Services", to: main }, ...present, { label: "Logs", to: logs }]}
              />
              {chosen !== undefined ? (
                <chosen.Content stack={name} />
              ) : tab === "logs" && stack.services.length > 0 ? (
                <Logs stack={stack.name} services={stack.services.map((service) => service.name)} />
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
