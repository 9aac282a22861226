// Placeholder.

import type { VNode } from "preact";

export function ServicesPage(): VNode | null {
  return null;
}

export function ServicePage(_props: { readonly name: string; readonly tab: string }): VNode | null {
  return null;
}
