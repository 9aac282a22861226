// The usage charts of a service or a node, for the range in the URL. A service's deploys are marked.

import "./charts.css";
import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import type { DeployMark, Sample, UsageHistory, UsageRange, UsageSubject } from "../../api/usage.ts";
import { useView } from "../connection/calls.ts";
import { Link, pathOf, useQuery } from "../router.tsx";
import { Card } from "../ui/layout.tsx";
import { Empty, ErrorNotice, Loaded, Loading } from "../ui/states.tsx";
import { Notice } from "../ui/status.tsx";
import { type Column, Table } from "../ui/table.tsx";
import { Time } from "../ui/time.tsx";
import { Chart } from "./chart.tsx";
import type { PlotData, openPlot } from "./plot.ts";
import { CHARTS, type ChartKind } from "./series.ts";
import { useUsageTime } from "./usage-meters.tsx";

const RANGES: readonly UsageRange[] = ["1h", "6h", "24h", "7d"];
/** Current samples cover the time until their minutes are recorded and loaded. */
const CURRENT_MAX = 60;

export interface UsageChartsProps extends Partial<UsageSubject> {
  /** Shown before the charts of resource usage. */
  readonly extra?: readonly ChartKind[];
}

export function UsageCharts({ extra = [], node = "", service = "" }: UsageChartsProps): VNode {
  const [chosen, setRange] = useQuery("range");
  const range = RANGES.find((each) => each === chosen) ?? "1h";
  const at = useUsageTime();
  const history = useView("usageHistory", { service, node, range, at }, { isLive: true, keepsValue: true });
  const [current, setCurrent] = useState<readonly Sample[]>([]);
  const [deploys, setDeploys] = useState<readonly DeployMark[]>([]);
  return (
    <div class="rows">
      <div class="toolbar">
        <div class="usage-ranges" role="group" aria-label="Time range">
          {RANGES.map((each) => (
            <button
              key={each}
              type="button"
              aria-pressed={each === range}
              onClick={() => setRange(each === "1h" ? "" : each)}
            >
              {each}
            </button>
          ))}
        </div>
        <span class="muted">
          {service === "" ? "Network and disk I/O are those of containers." : "The sum of all tasks. 100% is one CPU."}
        </span>
      </div>
      {at === "" && (
        <FollowCurrent
          subject={{ service, node }}
          onSample={(sample) =>
            setCurrent((all) => [...all.filter(({ atMs }) => atMs < sample.atMs), sample].slice(-CURRENT_MAX))
          }
        />
      )}
      {service !== "" && <FollowDeploys service={service} onChange={setDeploys} />}
      <Loaded view={history}>
        {(value) => (
          <Charts
            charts={[...extra, ...CHARTS]}
            history={value}
            current={at === "" ? current : undefined}
            deploys={deploys}
            service={service}
          />
        )}
      </Loaded>
    </div>
  );
}

/** Views that apply only in some cases are components, because a hook cannot be conditional. */
function FollowCurrent({
  onSample,
  subject,
}: {
  readonly subject: UsageSubject;
  readonly onSample: (sample: Sample) => void;
}): null {
  const sample = useView("currentUsage", subject).value?.sample;
  useEffect(() => sample && onSample(sample), [sample]);
  return null;
}

function FollowDeploys({
  onChange,
  service,
}: {
  readonly service: string;
  readonly onChange: (deploys: readonly DeployMark[]) => void;
}): VNode | null {
  const { error, value } = useView("deployMarks", { service }, { isLive: true });
  useEffect(() => value && onChange(value), [value]);
  return error === undefined ? null : (
    <ErrorNotice error={{ ...error, message: `deploys are not marked: ${error.message}` }} />
  );
}

interface ChartsProps {
  readonly charts: readonly ChartKind[];
  readonly history: UsageHistory;
  /** Undefined for a past time. */
  readonly current: readonly Sample[] | undefined;
  readonly deploys: readonly DeployMark[];
  readonly service: string;
}

function Charts({ charts, current, deploys, history, service }: ChartsProps): VNode {
  const [library, setLibrary] = useState<{ readonly openPlot: typeof openPlot } | "failed">();
  useEffect(() => void import("./plot.ts").then(setLibrary, () => setLibrary("failed")), []);
  const data = useMemo((): PlotData => {
    const samples = [...history.samples, ...(current ?? []).filter(({ atMs }) => atMs > history.untilMs)];
    const untilMs = Math.max(history.untilMs, samples.at(-1)?.atMs ?? 0, (current && deploys[0]?.atMs) ?? 0);
    return {
      ...history,
      untilMs,
      samples,
      deploys: deploys.filter(({ atMs }) => atMs >= history.sinceMs && atMs <= untilMs),
    };
  }, [history, current, deploys]);
  if (library === undefined) return <Loading />;
  if (library === "failed")
    return (
      <Notice tone="error" title="The charts could not be loaded">
        Check the connection and reload the page.
      </Notice>
    );
  const columns: readonly Column<DeployMark>[] = [
    {
      title: "Revision",
      cell: ({ revision }) => <Link to={pathOf("services", service, "revisions")}>#{revision}</Link>,
    },
    { title: "Action", cell: ({ action }) => action },
    { title: "Author", class: "wide", cell: ({ author }) => author },
    { title: "Time", class: "nowrap", cell: ({ atMs }) => <Time atMs={atMs} /> },
  ];
  return (
    <>
      {history.warnings.length > 0 && (
        <Notice tone="warning" title="Some stats are incomplete">
          {history.warnings.join("\n")}
        </Notice>
      )}
      {data.samples.length === 0 ? (
        <Card>
          <Empty icon="timeline" title="No stats in this range">
            Nodes record stats at the end of each minute.
          </Empty>
        </Card>
      ) : (
        <div class="usage-charts">
          {charts.map((chart) => (
            <Chart key={chart.title} chart={chart} data={data} open={library.openPlot} />
          ))}
        </div>
      )}
      {data.deploys.length > 0 && (
        <Card title="Deploys in this range" isFlush>
          <Table
            label="Deploys"
            columns={columns}
            rows={data.deploys}
            keyOf={({ revision }) => String(revision)}
            empty={null}
          />
        </Card>
      )}
    </>
  );
}
