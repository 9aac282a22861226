// Comparing what the commands of two versions print for `service inspect`.

/** Without the one field that 0.3.0 adds to each service; every other byte stays. */
export function withoutInForce(json: string): string {
  return json.replaceAll(/,\n +"InForce": \{[^{}]*\}/g, "");
}
