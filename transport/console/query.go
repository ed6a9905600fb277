package console

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// parameter is a field of a route's query.
type parameter struct {
	name        string
	field       reflect.StructField
	missing     string
	least, most int64
	allowed     []string
}

// parametersOf reads the fields of a query's struct, and of the structs that it embeds. A field is a string, a bool or
// a whole number, or a pointer to one that stays nil if the parameter is missing. It has these tags:
//
//	query     the name of the parameter
//	doc       its text in the description
//	required  "true" if it must be given
//	default   its value if it is missing
//	min, max  the bounds of a number; without them 0 and the largest value of its type
//	enum      the allowed strings, with commas between them
func parametersOf(query reflect.Type) (list []parameter) {
	for _, field := range reflect.VisibleFields(query) {
		if field.Anonymous {
			continue
		}
		p := parameter{name: field.Tag.Get("query"), field: field, missing: field.Tag.Get("default")}
		largest := int64(math.MaxInt64)
		if p.valueType().Kind() == reflect.Int32 {
			largest = math.MaxInt32
		}
		p.least = p.bound("min", 0)
		p.most = p.bound("max", largest)
		if enum := field.Tag.Get("enum"); enum != "" {
			p.allowed = strings.Split(enum, ",")
		}
		list = append(list, p)
	}
	return list
}

func (p *parameter) required() bool { return p.field.Tag.Get("required") == "true" }

func (p *parameter) valueType() reflect.Type {
	if p.field.Type.Kind() == reflect.Pointer {
		return p.field.Type.Elem()
	}
	return p.field.Type
}

func (p *parameter) bound(tag string, otherwise int64) int64 {
	text, tagged := p.field.Tag.Lookup(tag)
	if !tagged {
		return otherwise
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		panic(fmt.Sprintf("console: tag %s of parameter %s: %v", tag, p.name, err))
	}
	return n
}

// ignoredQuery is the query of a route that accepts any parameters.
type ignoredQuery struct{}

// decodeQuery takes the parameters that the struct behind a pointer declares.
func (r *request) decodeQuery(into any) {
	if _, ignored := into.(*ignoredQuery); ignored {
		r.unread = nil
		r.mistake = nil
	}
	query := reflect.ValueOf(into).Elem()
	for _, p := range parametersOf(query.Type()) {
		field := query.FieldByIndex(p.field.Index)
		switch text := r.unread.Get(p.name); {
		case text == "" && p.required():
			r.wrong("%s is required", p.name)
		case r.unread.Has(p.name):
			r.set(field, p, text)
		case p.missing != "":
			r.set(field, p, p.missing)
		}
		r.unread.Del(p.name)
	}
}

func (r *request) set(field reflect.Value, p parameter, text string) {
	if field.Kind() == reflect.Pointer {
		field.Set(reflect.New(p.valueType()))
		field = field.Elem()
	}
	switch field.Kind() {
	case reflect.String:
		if text != "" && p.allowed != nil && !slices.Contains(p.allowed, text) {
			r.wrong("%s %.40q: allowed: %s", p.name, text, strings.Join(p.allowed, ", "))
		}
		field.SetString(text)
	case reflect.Bool:
		yes, err := strconv.ParseBool(cmp.Or(text, "false"))
		if err != nil {
			r.wrong("%s: allowed: true or false", p.name)
		}
		field.SetBool(yes)
	default:
		field.SetInt(r.within(p.name, text, p.least, p.most))
	}
}
