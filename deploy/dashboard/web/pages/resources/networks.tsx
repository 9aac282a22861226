// The list of networks, the published ports and the network doctor.

import type { VNode } from "preact";
import type { NetworkRow, PortRow } from "../../../api/resources.ts";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf, useQuery } from "../../router.tsx";
import { Search, matches } from "../../ui/filters.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { Empty, Loaded, NoMatch } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Doctor } from "./doctor.tsx";
import { ServiceLinks, Tags } from "./lists.tsx";

const NETWORK_COLUMNS: readonly Column<NetworkRow>[] = [
  { title: "Network", cell: ({ name }) => <Link to={pathOf("networks", name)}>{name}</Link> },
  {
    title: "Driver",
    cell: ({ driver, traits }) => (
      <>
        {driver} <Tags texts={traits} />
      </>
    ),
  },
  { title: "Subnets", class: "mono", cell: ({ subnets }) => subnets.length > 0 && subnets.join(", ") },
  { title: "Used by", class: "wide", cell: ({ services }) => <ServiceLinks names={services} /> },
];

const PORT_COLUMNS: readonly Column<PortRow>[] = [
  { title: "Port", cell: ({ published }) => published },
  { title: "Service", cell: ({ service }) => <ServiceLinks names={[service]} /> },
  { title: "Target port", cell: ({ target }) => target },
  {
    title: "Reachable on",
    class: "wide",
    cell: ({ isIngress }) => (isIngress ? "Every node, through the mesh" : "The nodes that run its tasks"),
  },
];

export function NetworksPage(): VNode {
  const view = useView("networks", {});
  const [query] = useQuery("q");
  return (
    <Page title="Networks">
      <div class="toolbar">
        <Search label="Search networks and ports" />
      </div>
      <Loaded view={view}>
        {({ networks, ports }) => (
          <>
            <Card isFlush>
              <Table
                label="Networks"
                columns={NETWORK_COLUMNS}
                rows={networks.filter((row) =>
                  matches(query, [row.name, row.driver, ...row.traits, ...row.subnets, ...row.services]),
                )}
                keyOf={({ id }) => id}
                empty={
                  networks.length > 0 ? (
                    <NoMatch />
                  ) : (
                    <Empty icon="network" title="No networks" command="tsswarm network create NAME" />
                  )
                }
              />
            </Card>
            <Card title="Published ports" isFlush>
              <Table
                label="Published ports"
                columns={PORT_COLUMNS}
                rows={ports.filter((row) => matches(query, [row.published, row.service, String(row.target)]))}
                keyOf={({ published, service, target }) => `${service} ${published} ${target}`}
                empty={
                  ports.length > 0 ? (
                    <NoMatch />
                  ) : (
                    <Empty
                      icon="network"
                      title="No service publishes a port"
                      command="tsswarm service update --publish-add 8080:80 SERVICE"
                    />
                  )
                }
              />
            </Card>
          </>
        )}
      </Loaded>
      <Doctor />
    </Page>
  );
}
