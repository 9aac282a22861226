// Truncates text to a column's width.

import { cutToWidth } from "../../client/describe/width.ts";

export function ellipsis(text: string, width: number): string {
  return cutToWidth(text, width) === text ? text : `${cutToWidth(text, width - 1)}…`;
}
