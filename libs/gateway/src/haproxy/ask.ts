/**
 * The protocol between HAProxy's Lua actions and the agent. Both messages are a first line, header lines and an empty line:
 *
 *     hold BACKEND CLIENT                         allow
 *     check CHECK_ID METHOD TARGET CLIENT         deny STATUS BODY_BYTES      (the body follows the empty line)
 *
 * CLIENT is the client's address and port, and the gateway's port. The headers after `allow` are for the request. A line that starts with `+:` holds a cookie for the response.
 */
import { invalidArgument } from '#libs/model';
import { clientLeftStatus, type ClientConnection, type Question, type Verdict } from '../contract.js';
import { gatewayFiles, routeOfBackend } from './names.js';

/** HAProxy gives up after this long, so the agent should answer earlier. */
export const verdictWaitMsMax = { hold: 300_000, check: 35_000 } as const;
/** While the agent is unreachable, each HAProxy thread keeps holding up to `requestsMax` requests for `waitMsMax`. */
const agentAway = { requestsMax: 1_000, waitMsMax: 60_000, pollMs: 250 };
/** An answer has to fit into one of HAProxy's buffers. A longer body is left out. */
const verdictBodyBytesMax = 16_000;
const framingHeaders = ['connection', 'content-length', 'keep-alive', 'transfer-encoding', 'upgrade'];

/** Undefined until the whole question has arrived. */
export function parseQuestion(received: Buffer): Question | undefined {
  const end = received.indexOf('\r\n\r\n');
  if (end < 0) return undefined;
  const [first = '', ...lines] = received.toString('latin1', 0, end).split('\r\n');
  const [kind, subject = '', ...words] = first.split(' ');
  const { serviceId, route = '' } = routeOfBackend(subject) ?? {};
  if (kind === 'hold' && serviceId !== undefined) return { kind, serviceId, route, ...clientIn(words) };
  if (kind !== 'check') throw invalidArgument('HAProxy sent the agent a request of an unknown type');
  const headers = lines.map((line): [string, string] => {
    const colon = line.indexOf(':');
    return [line.slice(0, colon), line.slice(colon + 1).trim()];
  });
  const [method = '', target = '', ...client] = words;
  return { kind, checkId: subject, method, target, headers, ...clientIn(client) };
}

/** The client's address is missing if the request came through a Unix socket. */
function clientIn([address, port, gatewayPort]: readonly string[]): { client?: ClientConnection } {
  return address ? { client: { address, port: Number(port), gatewayPort: Number(gatewayPort) } } : {};
}

function isHeaderValue(text: string): boolean {
  return /^[\t -~\x80-\xff]*$/.test(text);
}

export function encodeVerdict(verdict: Verdict): Buffer {
  const given = verdict.isAllowed ? undefined : verdict.body;
  const body = given !== undefined && given.length <= verdictBodyBytesMax ? given : new Uint8Array();
  const lines = ((verdict.isAllowed ? verdict.requestHeaders : verdict.headers) ?? [])
    .filter(([name, value]) => /^[\w.-]+$/.test(name) && isHeaderValue(value))
    .filter(([name]) => !framingHeaders.includes(name.toLowerCase()))
    .map(([name, value]) => `${name.toLowerCase()}:${value}`);
  if (verdict.isAllowed)
    lines.push(...(verdict.cookies ?? []).filter(isHeaderValue).map((cookie) => `+:${cookie}`));
  const first = verdict.isAllowed ? 'allow' : `deny ${verdict.status} ${body.length}`;
  return Buffer.concat([Buffer.from([first, ...lines, '', ''].join('\r\n'), 'latin1'), body]);
}

export const luaScript = String.raw`
local function read_verdict(socket)
  local first = socket:receive("*l")
  if not first then return nil end
  local status, length = first:match("^deny (%d+) (%d+)$")
  local verdict = { allowed = first == "allow", status = tonumber(status) or 503, headers = {} }
  while true do
    local line = socket:receive("*l")
    if not line then return nil end
    if line == "" then break end
    table.insert(verdict.headers, { line:match("^([^:]+):(.*)$") })
  end
  if length and length ~= "0" then verdict.body = socket:receive(tonumber(length)) end
  return verdict
end

local function ask(question, seconds)
  local socket = core.tcp()
  socket:settimeout(seconds)
  local verdict = socket:connect("unix@${gatewayFiles.askSocket}") and socket:send(question) and read_verdict(socket)
  socket:close()
  return verdict
end

local function client_of(txn)
  return txn.sf:fc_src() .. " " .. txn.sf:fc_src_port() .. " " .. txn.sf:fc_dst_port()
end

local function check(txn, id, seconds)
  local first = "check " .. id .. " " .. txn.sf:method() .. " " .. txn.sf:pathq() .. " " .. client_of(txn)
  local verdict = ask(first .. "\r\n" .. txn.sf:req_hdrs(), seconds)
  if verdict and verdict.allowed then txn:set_var("req.verdict", "allow") end
  return verdict
end

local function refuse(txn, verdict)
  local reply = txn:reply({ status = verdict.status, body = verdict.body })
  for _, header in ipairs(verdict.headers) do reply:add_header(header[1], header[2]) end
  txn:done(reply)
end

local away = nil

-- Asks again while the agent restarts.
local function await_release(question)
  local counted = nil
  while true do
    local verdict = ask(question, ${verdictWaitMsMax.hold / 1_000})
    if verdict then
      away = nil
      return verdict
    end
    away = away or { ends = core.now().sec + ${agentAway.waitMsMax / 1_000}, requests = 0 }
    if counted ~= away then
      if away.requests >= ${agentAway.requestsMax} then return nil end
      counted, away.requests = away, away.requests + 1
    end
    if core.now().sec >= away.ends then return nil end
    core.msleep(${agentAway.pollMs})
  end
end

core.register_action("hold", { "http-req" }, function(txn)
  -- HAProxy abandons this function when an HTTP/2 client leaves, and the variable then stays set.
  txn:set_var("req.abandoned", true)
  local verdict = await_release("hold " .. txn:get_var("txn.route") .. " " .. client_of(txn) .. "\r\n\r\n")
  txn:unset_var("req.abandoned")
  if verdict and verdict.status == ${clientLeftStatus} then return refuse(txn, verdict) end
  -- A browser goes on to the backend, which has the error page.
  local is_browser = txn.sf:req_fhdr("accept"):find("text/html", 1, true)
  if verdict and not verdict.allowed and not is_browser then refuse(txn, verdict) end
end)

core.register_action("verify", { "http-req" }, function(txn, id)
  local verdict = check(txn, id, ${verdictWaitMsMax.check / 1_000})
  if not verdict or verdict.allowed then return end
  if verdict.status == 401 then txn:set_var("req.verdict", "deny") else refuse(txn, verdict) end
end, 1)

core.register_action("consult", { "http-req" }, function(txn, id)
  -- The agent holds the request while the auth service's only task is replaced.
  local verdict = check(txn, id, ${verdictWaitMsMax.hold / 1_000})
  if verdict and not verdict.allowed then refuse(txn, verdict) end
  txn:set_priv(verdict and verdict.headers or {})
end, 1)

core.register_action("grant", { "http-req" }, function(txn)
  for _, header in ipairs(txn:get_priv()) do
    if header[1] == "+" then
      txn:set_var("txn.cookies", (txn:get_var("txn.cookies") or "") .. header[2] .. "\n")
    else
      txn.http:req_add_header(header[1], header[2])
    end
  end
end)

core.register_action("add_cookies", { "http-after-res" }, function(txn)
  for cookie in txn:get_var("txn.cookies"):gmatch("[^\n]+") do txn.http:res_add_header("set-cookie", cookie) end
  txn:unset_var("txn.cookies")
end)

local Limit = { id = "limit", flags = filter.FLT_CFG_FL_HTX }
Limit.__index = Limit

function Limit:new()
  return setmetatable({}, Limit)
end

function Limit:http_headers(txn, message)
  if message:is_resp() then return end
  self.room = txn:get_var("txn.room")
  if self.room then filter.register_data_filter(self, message.channel) end
end

function Limit:http_payload(txn, message)
  self.room = self.room - #(message:body() or "")
  if self.room < 0 then txn:done(txn:reply({ status = 413 })) end
end

core.register_filter("limit", Limit, function(class) return class end)
`;
