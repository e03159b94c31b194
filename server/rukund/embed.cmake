# Puts the page of FOLDER together, one file with style and script in it, and writes it as a C array
# to OUTPUT, beside the policy that lets exactly this style and this script run.
cmake_policy(VERSION 3.25)
include(${CMAKE_CURRENT_LIST_DIR}/../../cmake/topic_settings.cmake)

# The way in which a content security policy names a text.
function(name_text out text)
    string(SHA256 rest "${text}")
    set(letters ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/)
    set(base64 "")
    # Six digits are four letters; 64 digits lack two.
    foreach(from RANGE 0 63 6)
        string(SUBSTRING "${rest}00" ${from} 6 digits)
        foreach(shift 18 12 6 0)
            math(EXPR at "(0x${digits} >> ${shift}) & 63")
            string(SUBSTRING ${letters} ${at} 1 letter)
            string(APPEND base64 ${letter})
        endforeach()
    endforeach()
    string(SUBSTRING ${base64} 0 43 base64)
    set(${out} "'sha256-${base64}='" PARENT_SCOPE)
endfunction()

file(READ ${FOLDER}/index.html page)
file(READ ${FOLDER}/style.css style)
rk_topic_settings(settings [[{ name: "@name@", label: "@label@" }, ]])
set(script "const topicSettings = [${settings}];\n")
foreach(part ${SCRIPTS})
    file(READ ${FOLDER}/${part}.js text)
    string(APPEND script "${text}")
endforeach()
string(REPLACE "@STYLE@" "${style}" page "${page}")
string(REPLACE "@SCRIPT@" "${script}" page "${page}")

string(FIND "${page}" "<script>" from)
string(FIND "${page}" "</script>" to)
math(EXPR from "${from} + 8")
math(EXPR size "${to} - ${from}")
string(SUBSTRING "${page}" ${from} ${size} script)
name_text(script_name "${script}")
name_text(style_name "${style}")

file(WRITE ${OUTPUT}.html "${page}")
file(READ ${OUTPUT}.html bytes HEX)
string(LENGTH "${bytes}" digits)
math(EXPR size "${digits} / 2")
string(REGEX REPLACE "([0-9a-f][0-9a-f])" "0x\\1," bytes "${bytes}")
file(WRITE ${OUTPUT} "#include <stdint.h>
extern const uint8_t rk_ui_page[];
extern const uint32_t rk_ui_page_size;
extern const char rk_ui_policy[];
const uint8_t rk_ui_page[] = {${bytes}};
const uint32_t rk_ui_page_size = ${size};
const char rk_ui_policy[] = \"default-src 'none'; connect-src 'self'; img-src data:; \"
    \"style-src ${style_name}; script-src ${script_name}; \"
    \"base-uri 'none'; form-action 'none'; frame-ancestors 'none'\";
")
