// `tsswarm stack ls`, `ps` and `services`. A stack consists of the services with its label, however they were deployed.

import { notFound } from "../../../proto/base/errors.ts";
import type { ServiceWithCounts } from "../../../proto/gen/control.ts";
import type { Task } from "../../../proto/gen/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { type Context, inform } from "../context.ts";
import { type Columns, type ListOptions, printList } from "../format/list.ts";
import { filtersOf } from "../options.ts";
import { printServices } from "../service/ls.ts";
import { FILTER_VALUES_MAX, type TaskListOptions, printTasks } from "../service/tasks.ts";
import { listExpiries } from "../../client/operations/stack/expiry.ts";
import { expiryStatusOf, printLifetime } from "../../../proto/model/service/expiry.ts";
import { printTimestamp } from "../../../proto/base/timestamp.ts";
import type { StackExpiry } from "../../../proto/gen/stacks.ts";

const COLUMNS: Columns = [
  ["NAME", "Name"],
  ["SERVICES", "Services"],
];
const PROTECTED_COLUMNS: Columns = [...COLUMNS, ["PROTECTED", "Protected"]];
const EXPIRY_COLUMNS: Columns = [...COLUMNS, ["LIFETIME", "Lifetime"], ["EXPIRES", "Expires"]];

export async function listStacks(
  context: Context,
  options: ListOptions & { readonly expiring?: boolean },
): Promise<void> {
  const services = await labelled(context, STACK_LABEL);
  const stacks = Map.groupBy(services, ({ service }) => service?.spec?.labels[STACK_LABEL] ?? "");
  const listed =
    options.expiring === true
      ? (await listExpiries(context)).map(expiryRow)
      : [...stacks.keys()].map((Name) => ({ Name }));
  // Without a protected stack, the list is the same as Docker's.
  const hasProtected = services.some(({ isProtected }) => isProtected === true);
  const rows = listed.map((row) => {
    const own = stacks.get(row.Name) ?? [];
    const Protected = own[0]?.isProtected === true ? "yes" : "no";
    return { ...row, Services: String(own.length), ...(hasProtected && { Protected }) };
  });
  const columns = hasProtected ? PROTECTED_COLUMNS : COLUMNS;
  rows.sort((a, b) => a.Name.localeCompare(b.Name, "en", { numeric: true }));
  printList(context, { rows, columns: options.expiring === true ? EXPIRY_COLUMNS : columns, id: "Name" }, options);
}

function expiryRow(expiry: StackExpiry): Readonly<Record<"Expires" | "Lifetime" | "Name", string>> {
  const status = expiryStatusOf(expiry);
  const Expires = status === "scheduled" ? printTimestamp(expiry.expiresAtMs) : status;
  return { Name: expiry.stack, Lifetime: status === "paused" ? "" : printLifetime(expiry.lifetimeMs), Expires };
}

export async function listStackServices(context: Context, stack: string, options: TaskListOptions): Promise<void> {
  const services = await labelled(context, `${STACK_LABEL}=${stack}`, options.filter);
  if (services.length === 0) inform(context, `Nothing found in stack: ${stack}`);
  else printServices(context, services, options);
}

export async function listStackTasks(context: Context, stack: string, options: TaskListOptions): Promise<void> {
  const control = await context.control();
  const ids = (await labelled(context, `${STACK_LABEL}=${stack}`)).map(({ service }) => service?.id ?? "");
  let tasks: readonly Task[] = [];
  while (ids.length > 0) {
    const filters = [...filtersOf(options.filter), { key: "service", values: ids.splice(0, FILTER_VALUES_MAX) }];
    tasks = tasks.concat((await collectPages(control.listTasks({ filters }, { signal: context.signal }))).tasks);
  }
  if (tasks.length === 0) throw notFound(`nothing found in stack: ${stack}`);
  await printTasks(context, tasks, options);
}

async function labelled(
  context: Context,
  label: string,
  filter?: readonly string[],
): Promise<readonly ServiceWithCounts[]> {
  const control = await context.control();
  const filters = [...filtersOf(filter), { key: "label", values: [label] }];
  return (await collectPages(control.listServices({ filters }, { signal: context.signal }))).services;
}
