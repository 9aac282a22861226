// A service's autoscaling policy, and the autoscaler's decisions in the week before the time that is shown.

import type { VNode } from "preact";
import type { TimelineEvent } from "../../../api/timeline.ts";
import { EditButton } from "../../actions/buttons.tsx";
import { useView } from "../../connection/calls.ts";
import { usePastTime } from "../../router.tsx";
import { Card, Properties } from "../../ui/layout.tsx";
import { Empty, ErrorNotice, Loaded, Loading } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time, timeText } from "../../ui/time.tsx";
import { useEvents } from "../timeline/use-events.ts";

const COLUMNS: readonly Column<TimelineEvent>[] = [
  { title: "Time", class: "nowrap", cell: ({ atMs }) => timeText(atMs) },
  {
    title: "Replicas",
    class: "nowrap",
    cell: ({ attributes }) => ["old", "new"].map((end) => new Map(attributes).get(`replicas.${end}`)).join(" → "),
  },
  { title: "Reason", class: "wide", cell: ({ reason }) => reason },
];

export function Scaling({ service, stack }: Readonly<Record<"service" | "stack", string>>): VNode {
  const view = useView("serviceScaling", { service });
  return (
    <Loaded view={view}>
      {(scaling) => (
        <>
          <Card
            title="Autoscaling"
            actions={
              scaling && <EditButton class="small" kind="scale" label="Change" service={service} stack={stack} />
            }
          >
            {scaling === null ? (
              <Empty icon="service" title="This service does not autoscale" />
            ) : (
              <Properties
                items={[
                  ...scaling.policy,
                  [
                    "Latest decision",
                    scaling.decision && (
                      <>
                        From {scaling.decision.from} to {scaling.decision.to}, <Time atMs={scaling.decision.atMs} />:{" "}
                        {scaling.decision.reason}
                      </>
                    ),
                  ],
                ]}
              />
            )}
          </Card>
          <Decisions service={service} />
        </>
      )}
    </Loaded>
  );
}

function Decisions({ service }: { readonly service: string }): VNode {
  const pastMs = usePastTime();
  const before = pastMs === undefined ? "" : new Date(pastMs).toISOString();
  const { error, events, isCut, isLoading } = useEvents({
    service,
    range: "7d",
    before,
    type: "autoscale",
    by: "",
    q: "",
    show: "all",
  });
  const none = isLoading ? (
    <Loading />
  ) : (
    error === undefined && <Empty icon="timeline" title="No decisions in the last week" />
  );
  return (
    <Card title="Decisions" isFlush>
      {error !== undefined && <ErrorNotice error={error} />}
      <Table label="Scaling" columns={COLUMNS} rows={events} keyOf={({ key }) => key} empty={none} />
      {isCut && <div class="table-more">The list is cut after the newest {events.length} decisions.</div>}
    </Card>
  );
}
