// The notice on a page that has no history, while a past time is selected.

import type { VNode } from "preact";
import { usePastTime } from "../router.tsx";
import { Notice } from "./status.tsx";

export function PresentOnly(): VNode | null {
  return usePastTime() === undefined ? null : <Notice tone="neutral">This page always shows the present.</Notice>;
}
