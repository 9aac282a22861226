// The page of one task. A task that was removed from the store is shown by its capsule.

import "./task.css";
import type { VNode } from "preact";
import type { TaskDetails } from "../../../api/task.ts";
import { useView } from "../../connection/calls.ts";
import { Logs } from "../../logs/logs.tsx";
import { pathOf } from "../../router.tsx";
import { Page, Tabs } from "../../ui/layout.tsx";
import { ErrorNotice, Loading } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { RemovedTask } from "./capsule.tsx";
import { Details } from "./details.tsx";
import { TerminalTab } from "./terminal/tab.tsx";

export function TaskPage({ id, tab }: { readonly id: string; readonly tab: string }): VNode {
  const { error, value: task } = useView("task", { id });
  if (task === null) return <RemovedTask id={id} />;
  if (task === undefined) return <Page title="Task">{error ? <ErrorNotice error={error} /> : <Loading />}</Page>;
  const base = pathOf("tasks", id);
  const tabs = [
    { label: "Details", to: base },
    { label: "Logs", to: `${base}/logs` },
    { label: "Terminal", to: `${base}/terminal` },
  ];
  const parents = [
    { label: "Services", to: "/services" },
    { label: task.service, to: pathOf("services", task.service) },
  ];
  return (
    <Page title={task.name} parents={parents} status={<Badge {...task.status} />}>
      <Tabs tabs={tabs} current={tabs.find(({ to }) => to === `${base}/${tab}`)?.to ?? base} />
      {error !== undefined && <ErrorNotice error={error} />}
      <Content tab={tab} task={task} />
    </Page>
  );
}

function Content({ tab, task }: { readonly tab: string; readonly task: TaskDetails }): VNode {
  if (tab === "logs") return <Logs stack={task.stack} task={task.id} />;
  return tab === "terminal" ? <TerminalTab task={task} /> : <Details task={task} />;
}
