/**
 * Tolerates two violations of HTTP's syntax: unencoded UTF-8 in a URL, and sloppy header names in a response.
 *
 * HAProxy has only one option for each direction, and that option also accepts messages that two parsers could read
 * differently. The rules here reject those messages again. They mirror the uses of `err_pos` in HAProxy's `src/h1.c`.
 */
import { answer, word } from './text.js';

export const badRequest = `http-request ${answer(400, 'Bad Request')}`;

/** Every name is a token, and no value contains NUL (RFC 9110, sections 5.1 and 5.5). */
const validHeaders = word(String.raw`^(?:[-\w!#-'*+.^\x60|~]++:[^\x00\r]*+\r\n)*+\r\n\z`);

/** Frontend lines for every request. HAProxy's HTTP/2 parser always checks headers. */
export const requestSyntaxRules = [
  'option accept-invalid-http-request',
  'acl http1 fc_http_major eq 1',
  `${badRequest} if http1 !{ req.hdrs -m reg ${validHeaders} } || http1 !{ req.ver 1.1 1.0 }`,
  // Reject chunks in HTTP/1.0, which has none: a task may read them as the next request (RFC 9112, section 6.1).
  `${badRequest} if { req.ver 1.0 } { req.fhdr(transfer-encoding) -m found }`,
];

/**
 * Frontend lines that answer `OPTIONS *` and reject malformed URLs. They skip URLs that need no normalizing, which
 * match the ACL `plain` in `frontends.ts`.
 */
export const urlSyntaxRules = [
  'http-request return status 200 if !plain METH_OPTIONS { url * }',
  `${badRequest} if !plain !{ url -m reg ${word(String.raw`^(?:https?://[^/?#]++)?+/[^#]*+\z`)} }`,
  // Reject an absolute URL whose host differs from the Host header: we route by the header, but a task trusts the URL.
  'http-request set-var(req.authority) url,field(3,/),lower if !plain http1 !{ url_beg / }',
  `${badRequest} if { var(req.authority) -m found } !{ req.fhdr(host),lower,strcmp(req.authority) eq 0 }`,
];

/** Backend lines. */
export const responseSyntaxRules = [
  'option accept-invalid-http-response',
  `http-response lua.repair unless { res.hdrs -m reg ${validHeaders} }`,
  'http-response deny if { var(res.unframed) -m found }',
];

/**
 * Removes spaces before a colon (RFC 9112, section 5.1), and drops headers that are still invalid. A header that says where the
 * body ends cannot be repaired, because HAProxy has already decided that without the header.
 */
export const repairScript = String.raw`
core.register_action("repair", { "http-res" }, function(txn)
  for name, values in pairs(txn.http:res_get_headers()) do
    local repaired = name:match("^([%w!#-'*+.^_\96|~-]+)[ \t]*$")
    if repaired ~= name or table.concat(values, "", 0):find("\0", 1, true) then
      txn.http:res_del_header(name)
      if repaired == "content-length" or repaired == "transfer-encoding" then
        txn:set_var("res.unframed", true)
      elseif repaired then
        for index = 0, #values do txn.http:res_add_header(repaired, (values[index]:gsub("\0", " "))) end
      end
    end
  end
end)
`;
