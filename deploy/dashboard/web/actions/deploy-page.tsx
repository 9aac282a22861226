// Placeholder.

import type { VNode } from "preact";

export function DeployPage(): VNode | null {
  return null;
}
