// Name servers in memory, and a cluster whose DNS job changes them.

import type { TestContext } from "node:test";
import type { Answer, Question } from "../../../../../manager/features/certificates/dns/query.ts";
import { because } from "../../../../../proto/base/reason.ts";
import { AcmeDns } from "../../../../../proto/gen/route-specs.ts";
import { ReplicatedJob } from "../../../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { TaskState, isTerminal } from "../../../../../proto/model/task/state.ts";
import { addNode, webSpec } from "../../../../support/manager/cluster-state.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { ACME, type Stage, stage } from "./fake-ca.ts";

export const SECONDARY = "192.0.2.2";

export class FakeDns {
  /** Lines of "NAME TYPE VALUE". */
  readonly records: Set<string> = new Set([
    ...["example.com NS ns1.example.com", "ns1.example.com A 192.0.2.1", "ns1.example.com AAAA 2001:db8::1"],
    ...["example.com NS ns2.example.com", `ns2.example.com A ${SECONDARY}`],
  ]);
  readonly unreachable: Set<string> = new Set(["2001:db8::1"]);
  /** Addresses that have no TXT records. */
  readonly lagging: Set<string> = new Set();
  readonly questions: Question[] = [];
  /** The state that the job's tasks reach. */
  outcome: TaskState = TaskState.COMPLETE;

  txt(): readonly string[] {
    return [...this.records].filter((line) => line.includes(" TXT "));
  }

  answer(question: Question): Answer {
    this.questions.push(question);
    const [server = ""] = question.servers;
    if (this.unreachable.has(server)) return { kind: "no answer", values: [] };
    const all = [...this.records].map((line) => line.split(" "));
    const found = [question.name, question.name.replace(/^[^.]*/, "*")]
      .map((each) => all.filter(([name, type]) => name === each && !(type === "TXT" && this.lagging.has(server))))
      .find(({ length }) => length > 0);
    if (found === undefined) return { kind: "no such name", values: [] };
    return { kind: "records", values: found.flatMap(([, type, value = ""]) => (type === question.type ? value : [])) };
  }

  /** Does what a task of the DNS job would. */
  apply({ spec }: NormalizedTask): void {
    const env = new URLSearchParams(spec.container.env.join("&"));
    const line = `${env.get("ACME_DNS_NAME")} TXT ${env.get("ACME_DNS_VALUE")}`;
    if (env.get("ACME_DNS_ACTION") === "set") this.records.add(line);
    if (env.get("ACME_DNS_ACTION") === "remove") this.records.delete(line);
  }
}

const ERRORS: Partial<Record<TaskState, string>> = {
  [TaskState.FAILED]: "task: non-zero exit (2)",
  [TaskState.REJECTED]: 'exec: "update --token hunter2": not found',
};

export interface DnsStage extends Stage {
  readonly dns: FakeDns;
  readonly createJob: () => Promise<unknown>;
}

export async function dnsStage(t: TestContext, settings: Partial<AcmeDns> = {}): Promise<DnsStage> {
  const [s, dns] = [await stage(t), new FakeDns()];
  const { control, store } = s.cluster;
  const stateFor = ({ desiredState, nodeId, status: { state } }: NormalizedTask): TaskState => {
    if (nodeId === "" || isTerminal(state) || desiredState < TaskState.RUNNING) return state;
    return desiredState === TaskState.RUNNING ? dns.outcome : TaskState.SHUTDOWN;
  };
  const runTasks = (): Promise<void> =>
    store.update((tx) => {
      for (const task of tx.tasks.all().filter((each) => stateFor(each) !== each.status.state)) {
        const state = stateFor(task);
        if (state === TaskState.COMPLETE) dns.apply(task);
        const error = ERRORS[state] ?? "";
        const why = state === TaskState.FAILED ? because("exited") : undefined;
        tx.tasks.update({ ...task, status: { ...task.status, state, error, why } });
      }
    });
  store.subscribe(() => void s.clock.after(100, () => void runTasks()));
  const mode = { $case: "replicatedJob", value: ReplicatedJob.create() } as const;
  const createJob = (): Promise<unknown> => control.createService({ spec: { ...webSpec(), name: "dns", mode } }, LOCAL);
  const lead: Stage["lead"] = (setup) => s.lead({ queryDns: (each) => Promise.resolve(dns.answer(each)), ...setup });
  s.ca.hasRecord = (value) => dns.txt().some((line) => line.endsWith(` ${value}`));
  await addNode(store, "n1");
  await lead();
  await createJob();
  await s.cluster.setAcme({ ...ACME, dns: { ...AcmeDns.create({ job: "dns" }), ...settings } });
  return { ...s, lead, dns, createJob };
}
