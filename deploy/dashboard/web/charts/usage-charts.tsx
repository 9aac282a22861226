// Placeholder.

import type { VNode } from "preact";

export function UsageCharts(_props: { readonly service?: string; readonly node?: string }): VNode | null {
  return null;
}
