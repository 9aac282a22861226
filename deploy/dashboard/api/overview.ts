// The views of the overview page.

export type OverviewViews = Readonly<Record<never, never>>;
