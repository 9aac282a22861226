// The page of one task.

import type { VNode } from "preact";
import { Logs } from "../../logs/logs.tsx";
import { Page } from "../../ui/layout.tsx";

export function TaskPage({ id }: { readonly id: string; readonly tab: string }): VNode {
  return (
    <Page title="Task">
      <Logs task={id} />
    </Page>
  );
}
