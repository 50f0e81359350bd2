/**
 * Computes the totals per kind that `GET /system/df` returns since API 1.52. Older clients add them up from the lists.
 * Pure.
 */

export interface UsageLists {
  LayersSize?: number;
  Images: readonly { Containers: number; Size: number; SharedSize: number }[] | null;
  Containers: readonly { State: string; SizeRw?: number }[] | null;
  Volumes: readonly { UsageData: { RefCount: number; Size: number } }[] | null;
  BuildCache: readonly { InUse: boolean; Size: number }[] | null;
}

/** Omits kinds without a list. With `isVerbose`, each total includes its list. */
export function usageTotals(lists: UsageLists, isVerbose: boolean): Record<string, object> {
  const { LayersSize, Images, Containers, Volumes, BuildCache } = lists;
  function totals<Item>(
    items: readonly Item[],
    isActive: (item: Item) => boolean,
    bytesOf: (item: Item) => number,
  ) {
    // An unknown size is -1, and counts as 0.
    const sum = (some: readonly Item[]): number =>
      some.reduce((all, item) => all + Math.max(0, bytesOf(item)), 0);
    return {
      ActiveCount: items.filter(isActive).length,
      TotalCount: items.length,
      Reclaimable: sum(items.filter((item) => !isActive(item))),
      TotalSize: sum(items),
      ...(isVerbose ? { Items: items } : {}),
    };
  }
  const active = ['running', 'paused', 'restarting'];
  return {
    ...(Images && {
      ImageUsage: {
        ...totals(
          Images,
          (image) => image.Containers > 0,
          ({ Size, SharedSize }) => Size - SharedSize,
        ),
        TotalSize: LayersSize,
      },
    }),
    ...(Containers && {
      ContainerUsage: totals(
        Containers,
        ({ State }) => active.includes(State),
        ({ SizeRw = 0 }) => SizeRw,
      ),
    }),
    ...(Volumes && {
      VolumeUsage: totals(
        Volumes,
        ({ UsageData }) => UsageData.RefCount > 0,
        ({ UsageData }) => UsageData.Size,
      ),
    }),
    ...(BuildCache && {
      BuildCacheUsage: totals(
        BuildCache,
        ({ InUse }) => InUse,
        ({ Size }) => Size,
      ),
    }),
  };
}
