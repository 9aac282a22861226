// The list of all routes with the routers, and the routes of one service.

import type { VNode } from "preact";
import type { RouteList } from "../../../api/routes.ts";
import { useView } from "../../connection/calls.ts";
import { usePastTime, useQuery } from "../../router.tsx";
import { Search, matches } from "../../ui/filters.tsx";
import { Page } from "../../ui/layout.tsx";
import { Empty, Loaded, NoMatch } from "../../ui/states.tsx";
import { Notice } from "../../ui/status.tsx";
import { RouteTable, RouterTable } from "./tables.tsx";

export function RoutesPage(): VNode {
  const view = useView("routes", { service: "" });
  const [query] = useQuery("q");
  return (
    <Page title="Routes">
      <div class="toolbar">
        <Search label="Search host, service or state" />
      </div>
      <Loaded view={view}>
        {(list) => (
          <>
            <Caveats list={list} />
            <RouteTable
              rows={list.routes.filter(({ certificate, name, service, status }) =>
                matches(query, [name, service, status?.label ?? "", certificate?.status.label ?? ""]),
              )}
              withService
              empty={list.routes.length > 0 ? <NoMatch /> : <NoRoutes service="SERVICE" />}
            />
            {list.routes.length > 0 && list.routers !== undefined && <RouterTable rows={list.routers} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

export function ServiceRoutes({ service }: { readonly service: string }): VNode {
  const view = useView("routes", { service });
  const failing = view.value?.routers?.filter(({ error }) => error !== "") ?? [];
  return (
    <Loaded view={view}>
      {(list) => (
        <>
          <Caveats list={list} />
          <RouteTable rows={list.routes} withService={false} empty={<NoRoutes service={service} />} />
          {failing.length > 0 && <RouterTable rows={failing} />}
        </>
      )}
    </Loaded>
  );
}

function NoRoutes({ service }: { readonly service: string }): VNode {
  return (
    <Empty
      icon="route"
      title="No routes"
      command={`tsswarm service update --route-add shop.example.com:8080 ${service}`}
    >
      A route sends the HTTP and HTTPS requests for a host name to a service. Add one in the service's Edit menu.
    </Empty>
  );
}

function Caveats({ list: { omitted, routers, routes } }: { readonly list: RouteList }): VNode {
  const isPast = usePastTime() !== undefined;
  return (
    <>
      {omitted > 0 && <Notice tone="warning">{omitted} more are not shown. "tsswarm route ls" lists all.</Notice>}
      {isPast && routes.length > 0 && routers === undefined && (
        <Notice tone="neutral">The state of routers and certificates is shown only for the present.</Notice>
      )}
    </>
  );
}
