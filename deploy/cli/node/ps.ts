// `tsswarm node ps`.

import type { Context } from "../context.ts";
import { filtersOf } from "../options.ts";
import { forEachRef } from "../refs.ts";
import { type TaskListOptions, printTasks } from "../service/tasks.ts";
import { nodeRef } from "../../client/operations/node/ref.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";

export async function listNodeTasks(
  context: Context,
  options: TaskListOptions & { readonly refs: readonly string[] },
): Promise<void> {
  const { signal } = context;
  const control = await context.control();
  const ids: string[] = [];
  await forEachRef(context, options.refs, async (ref) => {
    const node = await control.getNode({ ref: await nodeRef(context, ref) }, { signal });
    ids.push(node.id);
  });
  if (ids.length === 0) return;
  const filters = [...filtersOf(options.filter), { key: "node", values: ids }];
  const { tasks } = await collectPages(control.listTasks({ filters }, { signal }));
  await printTasks(context, tasks, options);
}
