/** Converts a service's devices. A count of GPUs is reserved for each task, and other requests share what the node has. */
import { parseDeviceName, type DeviceRequest, type GenericResource } from '#libs/model';
import { compact, type Field } from './field.js';

export function devicesOf(service: Field): {
  Devices: object[];
  DeviceRequests: DeviceRequest[];
  reserved: GenericResource[];
} {
  const [Devices, DeviceIDs]: [object[], string[]] = [[], []];
  for (const device of service.get('devices').children()) {
    const source = device.get('source').required();
    const [target, permissions] = [device.get('target').text(), device.get('permissions').text()];
    // The short syntax has split a name such as `nvidia.com/gpu=0:1` at its colon.
    if (parseDeviceName(source))
      DeviceIDs.push(!target || target === source ? source : `${source}:${target}`);
    else if (source.startsWith('/'))
      Devices.push({
        PathOnHost: source,
        PathInContainer: target ?? source,
        CgroupPermissions: permissions ?? 'rwm',
      });
    else device.fail('expected a path such as /dev/dri, or a CDI name such as nvidia.com/gpu=all');
  }
  const reservations = service.get('deploy').get('resources').get('reservations').get('devices');
  const requests = [
    ...service
      .get('gpus')
      .children()
      .map((each) => requestOf(each, ['gpu'])),
    ...reservations.children().map((each) => requestOf(each, [])),
    // A hook runs beside its service's old tasks, which may hold all GPUs, so it shares them.
  ].map((request) => (service.isHook && request.Count ? { ...request, Count: -1 } : request));
  const count = requests.reduce((sum, { Count = 0 }) => sum + Math.max(Count, 0), 0);
  return {
    Devices,
    DeviceRequests: [
      ...(DeviceIDs.length > 0 ? [{ Driver: 'cdi', DeviceIDs }] : []),
      ...requests.filter(({ Count = -1 }) => Count < 0),
    ],
    reserved: count > 0 ? [{ DiscreteResourceSpec: { Kind: 'gpu', Value: count } }] : [],
  };
}

function requestOf(field: Field, implied: string[]): DeviceRequest {
  const [Driver, DeviceIDs, count] = [
    field.get('driver').text(),
    field.get('device_ids').texts(),
    field.get('count'),
  ];
  const capabilities = [...field.get('capabilities').texts(), ...implied];
  if (Driver === 'cdi' && DeviceIDs.length === 0) field.fail('the driver cdi needs "device_ids"');
  if (Driver === undefined && !capabilities.includes('gpu'))
    field.fail('only GPUs and CDI devices are supported: add the capability gpu');
  if (DeviceIDs.length > 0 && count.isSet) field.fail('set either "count" or "device_ids"');
  const Count = DeviceIDs.length > 0 ? undefined : count.text() === 'all' ? -1 : (count.integer(-1) ?? -1);
  return compact({ Driver, Count, DeviceIDs, Capabilities: Driver === 'cdi' ? [] : [['gpu']] });
}
