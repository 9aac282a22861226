// Placeholder.

import type { VNode } from "preact";

export function ServiceActions(_props: { readonly service: string }): VNode | null {
  return null;
}

export function RollbackButton(_props: { readonly service: string; readonly revision: number }): VNode | null {
  return null;
}

export function PromoteButton(_props: { readonly service: string }): VNode | null {
  return null;
}

export function RunJobButton(_props: { readonly service: string }): VNode | null {
  return null;
}

export function NodeActions(_props: { readonly node: string }): VNode | null {
  return null;
}
